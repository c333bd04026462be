//go:build !unix

package caddymodule

func nameOwner(err error) error { return err }
