#!/bin/sh
# A project keeps its tools in a relative folder of PATH.
mkdir -p node_modules/.bin
printf '#!/bin/sh\necho linted\n' >node_modules/.bin/lint-all
chmod +x node_modules/.bin/lint-all
PATH=./node_modules/.bin:$PATH caddylock run job -- lint-all
echo "$?"

# > linted
# > 0
