// Adds the classes of all methods that read a body to a script that calls a method by a computed name.
// @triggers fetch|Request|Response+[]()

import "../blob.ts";
import "../form-data.ts";
