// The workflow of workflow.js as an async function and a class.
export const AsyncWorkflow = act(async () => {
  const { steps } = await receive();
  let sum = 0;
  for (let place = 0; place < steps.length; place++) sum = await remote(steps[place]).step(sum, place + 1);
  return sum;
});

// Performs steps and counts them.
export const AsyncWorkflowStep = act(class {
  total = 0;

  step(sum, add) {
    this.total++;
    return sum + add;
  }
});
