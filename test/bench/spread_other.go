//go:build !linux

package main

func (*suite) spread()      {}
func (*suite) sickSpread()  {}
func (*suite) largeSpread() {}
