package caddymodule

import (
	"cmp"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/caddyserver/caddy/v2"

	"github.com/caddylock/caddylock/caddymodule/internal/option"
	"github.com/caddylock/caddylock/internal/durations"
	"github.com/caddylock/caddylock/replication/config"
)

// This file joins the rows of config.Table to the fields of App that have their names in JSON.

// appOptions are the options of the global lock block, in the order of App's fields.
var appOptions = listAppOptions()

func listAppOptions() (all []option.Option[App]) {
	for field := range reflect.TypeFor[App]().Fields() {
		if name := jsonName(field); name != "" {
			all = append(all, appOption(name))
		}
	}
	return all
}

// appOption returns the Caddyfile syntax of the named field of App.
func appOption(name string) option.Option[App] {
	switch value := config.ValueOf(name).(type) {
	case config.Number:
		return option.Number(name, strconv.Itoa(value.Default), appField[int](name))
	case config.Duration:
		return option.Duration(name, durations.Text(cmp.Or(value.Default, time.Hour)), appField[caddy.Duration](name))
	case config.Choice:
		return option.Enum(name, value.Words, appField[string](name))
	}

	i := slices.IndexFunc(otherOptions, func(o option.Option[App]) bool { return o.Name == name })
	if i < 0 {
		panic("the option " + name + " is neither in config.Table nor in otherOptions")
	}
	return otherOptions[i]
}

// tableOptions returns the defaults, with the numbers, durations and choices that the app sets.
func (a *App) tableOptions() (config.Options, error) {
	o := config.DefaultOptions()
	for _, row := range config.Table {
		switch value := row.Value.(type) {
		case config.Number:
			if n := *appField[int](row.Name)(a); n != 0 {
				value.Set(&o, n)
			}
		case config.Duration:
			if d := *appField[caddy.Duration](row.Name)(a); d != 0 {
				value.Set(&o, time.Duration(d))
			}
		case config.Choice:
			i, err := option.Choice(row.Name, *appField[string](row.Name)(a), value.Words)
			if err != nil {
				return o, err
			}
			value.Set(&o, value.Words[i])
		}
	}
	return o, nil
}

// appField returns an accessor for the field of App with the given name in JSON.
func appField[T any](name string) func(*App) *T {
	for field := range reflect.TypeFor[App]().Fields() {
		if jsonName(field) == name {
			return func(a *App) *T { return reflect.ValueOf(a).Elem().FieldByIndex(field.Index).Addr().Interface().(*T) }
		}
	}
	panic("App has no field for the option " + name)
}

func jsonName(field reflect.StructField) string {
	name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
	return name
}
