#!/usr/bin/env bash
# Installs the npm packages that tests/tests/packages, tests/platform/sdks, tests/retries, the streaming drill and its benchmark run in workers.
#
#   tests/services/packages.sh [--print-path]
#
# Installs the pinned packages into tests/.cache/packages/node_modules. Prints the path of the file that lists them,
# which is next to node_modules. Requires Node.js.

. "$(dirname "$0")/lib.sh"
read_options "$@"

packages=(
  zod@4.6.7 valibot@1.6.0 date-fns@4.4.0 lodash-es@4.18.1 decimal.js@10.6.0 ms@2.1.3 uuid@14.0.3 immer@11.2.26
  handlebars@4.7.10 openai@6.49.0 @opentelemetry/api@1.9.0
  @aws-sdk/client-s3@3.1199.0 @aws-sdk/s3-request-presigner@3.1184.0 @neondatabase/serverless@1.2.2
  @octokit/auth-app@8.3.1 google-auth-library@10.9.1 svix@1.99.1 stripe@23.4.0 p-queue@9.3.3
)
list="$cache_dir/packages/installed.txt"

have node || unavailable "Node.js is not installed"
take_lock
npm_install "$cache_dir/packages" "${packages[@]}" || unavailable "npm could not install ${packages[*]}"
printf '%s\n' "${packages[@]}" >"$list"
ln -sf ../packages/installed.txt "$cache_dir/bin/packages"
usable "$list"
