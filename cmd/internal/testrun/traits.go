package main

import (
	"fmt"
	"go/ast"
	"go/types"
	"slices"
	"strings"
)

// A trait is a reason why the tests of a package may end differently when they are run again. Continuous integration repeats a
// package only in the stages that can change its result. A parser, for example, has no trait and runs once.
type trait string

const (
	usesClock      trait = "clock"      // The load of the machine matters, so "make stress" repeats the package.
	usesGoroutines trait = "goroutines" // The race detector can find something.
	usesHost       trait = "host"       // The user and the installed programs matter.
)

// Set implements flag.Value.
func (t *trait) Set(name string) error {
	if signsOf(trait(name)) == nil {
		return fmt.Errorf("want %s, %s or %s", usesClock, usesGoroutines, usesHost)
	}
	*t = trait(name)
	return nil
}

// String implements flag.Value.
func (t *trait) String() string {
	return string(*t)
}

// signsOf returns the beginnings of the qualified names that give a package a trait, whether its code or its tests use them.
func signsOf(t trait) []string {
	processes := []string{"exec.", "kit.", "clitest.", "opstest.Postfix", "postcmd.Post", "postcmd.Commands", "postcmd.RunPostfix"}
	clusters := []string{"clustertest.", "opstest.New"}
	switch t {
	case usesClock:
		timers := []string{"testkit.Eventually", "testkit.Within", "time.After", "time.NewT", "time.Sleep", "time.Tick", "context.WithTimeout"}
		return slices.Concat(processes, clusters, timers)
	case usesGoroutines:
		return slices.Concat(clusters, []string{"sync.", "atomic.", "httptest.New", "time.AfterFunc", "context.AfterFunc"})
	case usesHost:
		return slices.Concat(processes, []string{"os.Getuid", "os.Geteuid", "os.Chown", "os.Chmod", "user.", "testkit.SmallDisk"})
	}
	return nil
}

// traitsOf returns the traits of one file, with repetitions.
func traitsOf(file *ast.File) []trait {
	var names []string
	var traits []trait
	for node := range ast.Preorder(file) {
		switch node := node.(type) {
		case *ast.GoStmt:
			traits = append(traits, usesGoroutines)
		case *ast.SelectorExpr:
			names = append(names, types.ExprString(node))
		}
	}

	for _, t := range []trait{usesClock, usesGoroutines, usesHost} {
		for _, sign := range signsOf(t) {
			if slices.ContainsFunc(names, func(name string) bool { return strings.HasPrefix(name, sign) }) {
				traits = append(traits, t)
			}
		}
	}
	return traits
}
