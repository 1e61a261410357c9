// The edition in troupe.project.json. It gives the results of stubs their own types, instead of those of their JSON.
declare namespace Troupe {
  interface Project { edition: 2 }
}
