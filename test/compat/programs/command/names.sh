#!/bin/sh
# A script asks who holds a key.
unset SUDO_USER
{
	USER=root caddylock run job -- caddylock query job --who
	USER=alice caddylock run job -- caddylock query job --who
	USER=alice caddylock run job --name sync -- caddylock query job --who
} | grep -o 'name=[^@]*'

# Differs from release 0.3: later default names begin with the user, and name the program inside sh -c.
# Differs from release 0.4: later default names begin with the user, and name the program inside sh -c.
# > name=caddylock
# > name=alice-caddylock
# > name=sync
