//go:build !linux

package main

func (*suite) spread()      {}
func (*suite) largeSpread() {}
