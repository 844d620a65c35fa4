// Validates a FHIR R4 resource in JSON with npm's `fhir`: `node validate_fhir.mjs [FILE]`, by default standard input.
// Prints the errors and exits 1 if there are any. `tests/bootstrap.sh fhir` installs the package.

import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { homedir } from 'node:os';
import { resolve } from 'node:path';
import { text } from 'node:stream/consumers';

const cache = process.env.TESSERA_CACHE || resolve(homedir(), '.cache/tessera');
const { Fhir } = createRequire(resolve(cache, 'fhir/package.json'))('fhir');

/** The package accepts empty values, which FHIR's JSON format forbids. */
function emptyValues(value, path) {
  const isNested = typeof value === 'object' && value !== null;
  if (value === null || value === '' || (isNested && Object.keys(value).length === 0)) return [`${path}: empty value`];
  return isNested ? Object.entries(value).flatMap(([key, inner]) => emptyValues(inner, `${path}.${key}`)) : [];
}

function errorsOf(resource) {
  const { valid, messages } = new Fhir().validate(resource, { errorOnUnexpected: true });
  const errors = messages.filter(({ severity }) => severity === 'error' || severity === 'fatal');
  return valid ? [] : (errors.length > 0 ? errors : messages).map(({ location, message }) => `${location}: ${message}`);
}

const file = process.argv[2];
const resource = JSON.parse(file ? readFileSync(file, 'utf8') : await text(process.stdin));
const errors = [resource, ...(resource.contained ?? [])].flatMap(errorsOf);
errors.push(...emptyValues(resource, resource.resourceType));
for (const error of errors) console.error(error);
if (errors.length === 0) console.log(`valid ${resource.resourceType}`);
process.exitCode = errors.length === 0 ? 0 : 1;
