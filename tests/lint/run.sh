#!/usr/bin/env bash
# Lints the shell, C, Python, JavaScript, TypeScript and OpenAPI files below a directory: `run.sh [DIR]`, by default the repository.
# Python, JavaScript and TypeScript outside tests are also type-checked. Files listed in exempt.txt are skipped.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
cache=${TESSERA_CACHE:-$HOME/.cache/tessera}
tools=$cache/linters
cd "${1:-$here/../..}"

# Prints the files whose path matches a pattern. Git is not used, because CI runs in a plain checkout.
files_matching() {
    find . \( -name .git -o -name target -o -name node_modules -o -name dist \) -prune -o -type f -printf '%P\n' |
        grep -vxFf "$here/exempt.txt" | grep -E "$1" | sort || true
}

status=0
# Runs a command on the files named on standard input, if there are any.
check() {
    local files
    mapfile -t files
    [ ${#files[@]} = 0 ] || "$@" "${files[@]}" || status=1
}

# The tsconfig.json that governs a file, if there is one.
project_of() {
    local folder=$1
    while [ "$folder" != . ]; do
        folder=$(dirname "$folder")
        [ ! -f "$folder/tsconfig.json" ] || { echo "$folder/tsconfig.json"; return; }
    done
}

scripts='\.([cm]?[jt]s|[jt]sx)$'
check shellcheck < <(files_matching '\.sh$|^\.ci/')
check cc -fsyntax-only -Wall -Wextra -Werror < <(files_matching '\.c$')
check "$tools/python/bin/ruff" check --quiet --no-cache --config "$here/ruff.toml" < <(files_matching '\.py$')
check "$tools/python/bin/mypy" --strict --no-error-summary --python-version 3.11 --cache-dir "$cache/mypy" \
    < <(files_matching '^(node|packaging)/.*\.py$')
check "$tools/python/bin/openapi-spec-validator" < <(files_matching '(^|/)openapi\.json$')
# Copied next to the packages that it imports.
cmp -s "$here/eslint.config.mjs" "$tools/eslint.config.mjs" || cp "$here/eslint.config.mjs" "$tools/"
check "$tools/node_modules/.bin/eslint" --max-warnings 0 --config "$tools/eslint.config.mjs" < <(files_matching "$scripts")

tsc=("$tools/node_modules/.bin/tsc" --strict --noEmit --allowJs --checkJs)
standalone=()
while read -r file; do
    [ -n "$(project_of "$file")" ] || standalone+=("$file")
done < <(files_matching "$scripts" | grep -vE '(^|/)tests/|\.(test|spec)\.[a-z]+$')
[ ${#standalone[@]} = 0 ] || "${tsc[@]}" --target es2022 --module preserve --moduleDetection force "${standalone[@]}" || status=1
while read -r project; do
    # A project with packages of its own has a script that installs them and then runs tsc.
    script=$(dirname "$project")/build.sh
    if [ -x "$script" ]; then "$script" check; else "${tsc[@]}" --project "$project"; fi || status=1
done < <(files_matching '(^|/)tsconfig\.json$')
exit "$status"
