// The views of the past that other screens embed.
export { toFunction } from "./expressions";
export { MomentBar } from "./MomentBar";
export { AmberFrame, PastFrame } from "./PastFrame";
export { PastState, StateValues } from "./PastState";
export { usePastStep } from "./position";
export { StepsTab } from "./StepsTab";
export { TimeBar } from "./TimeBar";
