// Types for the settings in troupe.project.json.

// In edition 2, the results of stubs have their own types, instead of those of their JSON.
declare namespace Troupe {
  interface Project { edition: 2 }
}

// These declarations merge with those of `@types/node`, if the project has them.
declare namespace NodeJS {
  interface ProcessEnv { [name: string]: string | undefined }
  interface Process { env: ProcessEnv }
}

/** In a worker, `process.env` holds the variables of the manifest. */
declare var process: NodeJS.Process;
