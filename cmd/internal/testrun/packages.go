package main

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// A testPackage is what the source of a package says about its tests. The go command selects tests only by name, and knows nothing
// about their cost.
type testPackage struct {
	importPath string
	testBytes  int // the size of the test files
	longTests  []string
	traits     map[trait]bool
}

// A listedPackage is the output of "go list" for one package.
type listedPackage struct {
	ImportPath   string
	Dir          string
	GoFiles      []string
	TestGoFiles  []string
	XTestGoFiles []string
}

// loadPackages returns those packages that match the patterns and have tests.
//
// The slow packages come first, so that no run ends with one of them working alone. Their kind and the size of their tests predict the
// duration well enough for that, and unlike a list they need no upkeep.
func loadPackages(goCommand string, patterns []string) ([]testPackage, error) {
	list := exec.Command(goCommand, "list", "-e", "-find", "-json=ImportPath,Dir,GoFiles,TestGoFiles,XTestGoFiles")
	list.Args = append(list.Args, patterns...)
	list.Stderr = os.Stderr
	out, err := list.Output()
	if err != nil {
		return nil, fmt.Errorf("go list: %w", err)
	}

	var packages []testPackage
	decoder := json.NewDecoder(strings.NewReader(string(out)))
	for {
		var listed listedPackage
		err := decoder.Decode(&listed)
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return nil, fmt.Errorf("read the output of go list: %w", err)
		}
		if listed.Dir == "" {
			return nil, fmt.Errorf("there is no package %s", listed.ImportPath)
		}
		pkg, err := readPackage(listed)
		if err != nil {
			return nil, err
		}
		if pkg.testBytes > 0 {
			packages = append(packages, pkg)
		}
	}
	slices.SortStableFunc(packages, slowFirst)
	return packages, nil
}

func slowFirst(a, b testPackage) int {
	return cmp.Or(cmp.Compare(b.slowness(), a.slowness()), cmp.Compare(b.testBytes, a.testBytes))
}

// slowness ranks the kinds of packages. Even a few end-to-end tests wait for many seconds.
func (pkg testPackage) slowness() int {
	switch {
	case strings.Contains(pkg.importPath, "/e2e/"):
		return 2
	case pkg.traits[usesClock]:
		return 1
	default:
		return 0
	}
}

func readPackage(listed listedPackage) (testPackage, error) {
	pkg := testPackage{importPath: listed.ImportPath, traits: map[trait]bool{}}
	for _, name := range slices.Concat(listed.GoFiles, listed.TestGoFiles, listed.XTestGoFiles) {
		path := filepath.Join(listed.Dir, name)
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
		if err != nil {
			return testPackage{}, err
		}
		for _, t := range traitsOf(file) {
			pkg.traits[t] = true
		}
		longTests, err := longTestsIn(file)
		if err != nil {
			return testPackage{}, fmt.Errorf("%s: %w", path, err)
		}
		pkg.longTests = append(pkg.longTests, longTests...)
		if strings.HasSuffix(name, "_test.go") {
			pkg.testBytes += int(file.FileEnd - file.FileStart)
		}
	}
	return pkg, nil
}

// longTestsIn returns the tests that call testkit.Long. A helper that did so would hide its callers from every run, and is
// therefore an error.
func longTestsIn(file *ast.File) ([]string, error) {
	var names []string
	for _, declaration := range file.Decls {
		function, isFunction := declaration.(*ast.FuncDecl)
		if !isFunction || !callsLong(function) {
			continue
		}
		name := function.Name.Name
		if !strings.HasPrefix(name, "Test") {
			return nil, fmt.Errorf("%s calls testkit.Long; move the call into the Test functions", name)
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
