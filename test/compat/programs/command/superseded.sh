#!/bin/sh
# A job waits for a deploy, which installs a newer program earlier in PATH.
mkdir new old
PATH=$PWD/new:$PWD/old:$PATH
printf '#!/bin/sh\necho old\n' >old/report
chmod +x old/report

token=$(caddylock acquire job --lease 1m)
caddylock run job -- report &
until caddylock query job | grep -q waiters=1; do sleep 0.1; done
printf '#!/bin/sh\necho new\n' >new/report
chmod +x new/report
caddylock release job "$token"
wait

# > new
