// Types for the settings in troupe.project.json.

// In edition 2, the results of stubs have their own types, instead of those of their JSON.
declare namespace Troupe {
  interface Project { edition: 2 }
}
