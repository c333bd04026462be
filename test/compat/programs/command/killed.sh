#!/bin/sh
# A script has started a service and a step with a time limit, when its run is killed.
caddylock run deploy -- sh <<'END' &
setsid sh -c 'echo $$ >service; exec sleep 60' >app.log 2>&1 &
timeout 60 sh -c 'echo $$ >step; sleep 3; echo the step goes on'
END
until [ -s service ] && [ -s step ]; do sleep 0.1; done
kill -KILL $!
sleep 4
kill "$(cat service)" && echo 'the service lives'

# > the service lives
