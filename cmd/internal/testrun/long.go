package main

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"strings"
)

// findLongTests returns the names of the long tests in a module. The go command selects tests only by name, so this reads the sources.
// A helper that called testkit.Long would hide its callers from every run, and is therefore an error.
func findLongTests(module fs.FS) ([]string, error) {
	var names []string
	err := fs.WalkDir(module, ".", func(path string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && (path == "bin" || path == ".git" || entry.Name() == "testdata"):
			return fs.SkipDir
		case !strings.HasSuffix(path, ".go"):
			return nil
		}
		inFile, err := longTestsIn(module, path)
		names = append(names, inFile...)
		return err
	})
	return names, err
}

func longTestsIn(module fs.FS, path string) ([]string, error) {
	text, err := fs.ReadFile(module, path)
	if err != nil {
		return nil, err
	}
	file, err := parser.ParseFile(token.NewFileSet(), path, text, parser.SkipObjectResolution)
	if err != nil {
		return nil, err
	}
	var names []string
	for _, declaration := range file.Decls {
		function, isFunction := declaration.(*ast.FuncDecl)
		if !isFunction || !callsLong(function) {
			continue
		}
		name := function.Name.Name
		if !strings.HasPrefix(name, "Test") {
			return nil, fmt.Errorf("%s: %s calls testkit.Long; move the call into the Test functions", path, name)
		}
		names = append(names, name)
	}
	return names, nil
}

func callsLong(function *ast.FuncDecl) bool {
	for node := range ast.Preorder(function) {
		call, isCall := node.(*ast.CallExpr)
		if isCall && types.ExprString(call.Fun) == "testkit.Long" {
			return true
		}
	}
	return false
}
