package upgrade

import (
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"postraft/cmd/e2e/internal/clitest"
)

// Each exported Go name of a release is promised for ever. Two files keep track of them.
const (
	// releasedProgram uses every name of the latest release. That release has all names of the earlier ones.
	releasedProgram = "testdata/exports"

	// newNamesFile lists the names that the next release would add, so that each of them shows in a review.
	newNamesFile   = "testdata/new-exports"
	newNamesHeader = "# The exported Go names that the next release will promise. \"make exports\" updates this list.\n"
)

// TestUpgrade_Exports ensures that a program which uses every released name still compiles, and that each new name is listed.
func TestUpgrade_Exports(t *testing.T) {
	t.Parallel()
	m := loadModule(t)
	released := m.objectsUsedBy(t, releasedProgram)
	if t.Failed() {
		t.Fatal("released names have changed: restore them, or leave deprecated aliases")
	}
	added := m.namesOtherThan(released)

	switch {
	case os.Getenv("TESTDATA") != "":
		if err := writeProgram(releasedProgram, m.public); err != nil {
			t.Fatal(err)
		}
		clitest.WriteFile(t, newNamesFile, []byte(newNamesHeader))
	case os.Getenv("UPDATE_EXPORTS") != "":
		clitest.WriteFile(t, newNamesFile, []byte(newNamesHeader+strings.Join(added, "\n")+"\n"))
	default:
		wantListed(t, added)
	}
}

func wantListed(t *testing.T, added []string) {
	listed := listedIn(t, newNamesFile)
	for _, name := range added {
		if !slices.Contains(listed, name) {
			t.Errorf(`%s is a new exported name: unexport it, move it below "internal", or promise it with "make exports"`, name)
		}
	}
	for _, name := range listed {
		if !slices.Contains(added, name) {
			t.Errorf(`%s lists %s, which is not a new exported name: run "make exports"`, newNamesFile, name)
		}
	}
}

// A module has the types of this source tree, as the compiler has recorded them.
type module struct {
	importer types.Importer
	public   []*types.Package // those that another program can import
}

func loadModule(t *testing.T) module {
	const template = `{{.ImportPath}}	{{.Export}}	{{and (not .DepOnly) (ne .Name "main") (gt (len .GoFiles) 0)}}`
	list := exec.CommandContext(t.Context(), "go", "list", "-buildvcs=false", "-deps", "-export", "-f", template, "postraft/...")
	list.Stderr = t.Output()
	output, err := list.Output()
	if err != nil {
		t.Fatal(err)
	}

	exportFiles := map[string]string{}
	var publicPaths []string
	for line := range strings.Lines(string(output)) {
		fields := strings.Split(strings.TrimSpace(line), "\t")
		path, exportFile, isOwnLibrary := fields[0], fields[1], fields[2] == "true"
		exportFiles[path] = exportFile
		if isOwnLibrary && !isInternal(path) {
			publicPaths = append(publicPaths, path)
		}
	}
	open := func(path string) (io.ReadCloser, error) { return os.Open(exportFiles[path]) }
	m := module{importer: importer.ForCompiler(token.NewFileSet(), "gc", open)}
	for _, path := range publicPaths {
		pkg, err := m.importer.Import(path)
		if err != nil {
			t.Fatal(err)
		}
		m.public = append(m.public, pkg)
	}
	return m
}

// objectsUsedBy checks the types of the program in dir, and returns all that it refers to. Each type error fails the test.
func (m module) objectsUsedBy(t *testing.T, dir string) map[types.Object]bool {
	entries, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	positions := token.NewFileSet()
	var files []*ast.File
	for _, entry := range entries {
		file, err := parser.ParseFile(positions, filepath.Join(dir, entry.Name()), nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		files = append(files, file)
	}
	config := types.Config{Importer: m.importer, Error: func(err error) { t.Error(err) }}
	info := types.Info{Uses: map[*ast.Ident]types.Object{}}
	config.Check("main", positions, files, &info)

	// The members of a generic type are used through an instance of it, whose Origin is the declaration.
	used := map[types.Object]bool{}
	for _, object := range info.Uses {
		switch object := object.(type) {
		case *types.Func:
			used[object.Origin()] = true
		case *types.Var:
			used[object.Origin()] = true
		default:
			used[object] = true
		}
	}
	return used
}

// namesOtherThan returns the exported names that are not released, sorted and in the form "fsm.Commit.Tables". Packages ops/api and
// ops/client are meant for other programs, so what they declare is left out.
func (m module) namesOtherThan(released map[types.Object]bool) []string {
	var names []string
	for _, pkg := range m.public {
		path := strings.TrimPrefix(pkg.Path(), "postraft/")
		if path == "ops/api" || path == "ops/client" {
			continue
		}
		for name, object := range exportedBy(pkg) {
			// A member that another public package declares is listed there.
			belongsHere := object.Pkg() == pkg || isInternal(object.Pkg().Path())
			if belongsHere && !released[object] {
				names = append(names, path+"."+name)
			}
		}
	}
	slices.Sort(names)
	return names
}

// exportedBy returns the exported declarations of a package, and the fields and methods of its types. An alias or an embedded field
// also exports those of an internal type.
func exportedBy(pkg *types.Package) map[string]types.Object {
	exported := map[string]types.Object{}
	for _, name := range pkg.Scope().Names() {
		object := pkg.Scope().Lookup(name)
		if !object.Exported() {
			continue
		}
		exported[name] = object
		if _, isType := object.(*types.TypeName); !isType {
			continue
		}
		for _, member := range membersOf(object.Type()) {
			if member.Exported() && member.Pkg() != nil { // The method of the type error has no package.
				exported[name+"."+member.Name()] = member
			}
		}
	}
	return exported
}

// membersOf returns the fields and methods of a type, including promoted ones.
func membersOf(typ types.Type) []types.Object {
	var members []types.Object
	for _, name := range fieldNames(typ, map[types.Type]bool{}) {
		object, _, _ := types.LookupFieldOrMethod(typ, true, nil, name)
		if field, isField := object.(*types.Var); isField {
			members = append(members, field.Origin())
		}
	}
	if !types.IsInterface(typ) {
		typ = types.NewPointer(typ)
	}
	for method := range types.NewMethodSet(typ).Methods() {
		members = append(members, method.Obj().(*types.Func).Origin())
	}
	return members
}
