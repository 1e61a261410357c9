// The workflow of the scenarios without packages.

import { workflow } from "troupe";
import { runProgram } from "./program.js";

export const Payments = workflow(async scenario => runProgram(scenario));
