#!/usr/bin/env bash
# Installs Stripe's npm package for payments.py and subscriptions.py in tests/operations.
#
#   tests/services/stripe.sh [--print-path]
#
# Installs the pinned package into tests/.cache/stripe/node_modules, and prints the path of its package.json. The previous
# major version goes into tests/.cache/stripe-previous. Requires Node.js.

. "$(dirname "$0")/lib.sh"
read_options "$@"

package=stripe@23.4.0
previous=stripe@22.6.2

have node || unavailable "Node.js is not installed"
take_lock
npm_install "$cache_dir/stripe" "$package" || unavailable "npm could not install $package"
npm_install "$cache_dir/stripe-previous" "$previous" || unavailable "npm could not install $previous"
ln -sf ../stripe/node_modules/stripe/package.json "$cache_dir/bin/stripe"
usable "$cache_dir/stripe/node_modules/stripe/package.json"
