#!/bin/sh
# A script asks who holds a key.
unset SUDO_USER
{
	USER=root caddylock run job -- caddylock query job --who
	USER=alice caddylock run job -- caddylock query job --who
	USER=alice caddylock run job --name sync -- caddylock query job --who
} | grep -o 'name=[^@]*'

# > name=caddylock
# > name=alice-caddylock
# > name=sync
