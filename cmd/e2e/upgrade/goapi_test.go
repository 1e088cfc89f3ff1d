package upgrade

// The manual promises a small Go API to other programs: the constructors and the methods of client.Client, the JSON fields of their
// arguments and results, dict.Fold and fsm.ReadSnapshot. The file testdata/interfaces/goapi lists that API as it was in the last release,
// one declaration a line. This file makes the same list for the current code, from the type information of the compiler, and compares
// the two.

import (
	"go/importer"
	"go/token"
	"go/types"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"postraft/cmd/e2e/internal/clitest"
)

// TestUpgrade_GoAPI ensures that each promised declaration of the last release still exists unchanged, unless the file "missing"
// names it. "make testdata" writes the list.
func TestUpgrade_GoAPI(t *testing.T) {
	t.Parallel()
	current := promisedAPI(loadClientPackages(t))
	list := filepath.Join(interfacesDir, "goapi")
	if os.Getenv("TESTDATA") != "" {
		clitest.WriteFile(t, list, []byte(strings.Join(slices.Sorted(maps.Keys(current)), "\n")+"\n"))
	}
	missing := listedIn(t, filepath.Join(interfacesDir, "missing"))
	for _, line := range listedIn(t, list) {
		if !current[line] && !slices.Contains(missing, line) {
			t.Errorf("this version has removed or changed: %s", line)
		}
	}
}

// promisedAPI returns a line for each promised declaration. packages is indexed by import path.
func promisedAPI(packages map[string]*types.Package) map[string]bool {
	lookup := func(path, name string) types.Object { return packages[path].Scope().Lookup(name) }
	api := newAPIList(packages)
	api.addMethods(lookup("postraft/ops/client", "Client").Type())
	api.addFunction(lookup("postraft/ops/client", "New"))
	api.addFunction(lookup("postraft/ops/client", "NewRemote"))
	api.addFunction(lookup("postraft/dict", "Fold"))
	api.addFunction(lookup("postraft/fsm", "ReadSnapshot"))

	// These arguments and results are passed as interfaces, so no signature names them: the error of each method, and the commands of
	// ChangeTable.
	api.addType(lookup("postraft/ops/api", "Error").Type())
	for _, command := range []string{"Create", "Set", "Rename", "Drop"} {
		api.addType(lookup("postraft/fsm", command).Type())
	}
	return api.lines
}

// loadClientPackages returns ops/client and the packages of this module that it depends on, by import path.
func loadClientPackages(t *testing.T) map[string]*types.Package {
	const template = "{{.ImportPath}} {{.Export}}"
	list := exec.CommandContext(t.Context(), "go", "list", "-buildvcs=false", "-deps", "-export", "-f", template, "postraft/ops/client")
	list.Stderr = t.Output()
	output, err := list.Output()
	if err != nil {
		t.Fatal(err)
	}
	exportFiles := map[string]string{}
	for line := range strings.Lines(string(output)) {
		path, file, _ := strings.Cut(strings.TrimSpace(line), " ")
		exportFiles[path] = file
	}

	open := func(path string) (io.ReadCloser, error) { return os.Open(exportFiles[path]) }
	compiled := importer.ForCompiler(token.NewFileSet(), "gc", open)
	packages := map[string]*types.Package{}
	for path := range exportFiles {
		if !strings.HasPrefix(path, "postraft/") {
			continue
		}
		packages[path], err = compiled.Import(path)
		if err != nil {
			t.Fatal(err)
		}
	}
	return packages
}
