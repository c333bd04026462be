// Package scripts tests xcaddy.sh, publish.sh and the scripts in .ci, with stand-ins for the programs
// that they run.
package scripts
