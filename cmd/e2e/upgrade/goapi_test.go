package upgrade

// The manual promises some Go names to other programs: all of ops/client and ops/api, dict.Fold, fsm.ReadSnapshot, and the types that
// these use. For example, Client.Tables returns an fsm.TableInfo, so the fields and methods of that type are promised too.
// This file finds those names. A recorded program uses each of them, and must still compile.

import (
	"go/importer"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
)

// recordedProgram uses the promised names of the last release. "make deadcode" runs on it too, so that they count as used.
const recordedProgram = "./testdata/goapi"

// TestUpgrade_GoAPI ensures that a program which uses the promised Go names of the last release still compiles.
func TestUpgrade_GoAPI(t *testing.T) {
	t.Parallel()
	if os.Getenv("TESTDATA") != "" {
		packages := loadPublicPackages(t)
		speller := newSpeller(packages)
		if err := writeProgram(recordedProgram, speller, promisedNames(packages, speller)); err != nil {
			t.Fatal(err)
		}
	}
	output, err := exec.CommandContext(t.Context(), "go", "build", "-buildvcs=false", "-o", os.DevNull, recordedProgram).CombinedOutput()
	if err != nil {
		t.Errorf("a promised Go name has changed: %v\n%s", err, output)
	}
}

// loadPublicPackages returns the packages that another program can import, as the compiler has recorded them.
func loadPublicPackages(t *testing.T) []*types.Package {
	const template = `{{.ImportPath}}	{{.Export}}	{{.Module}}`
	list := exec.CommandContext(t.Context(), "go", "list", "-buildvcs=false", "-deps", "-export", "-f", template, "postraft/ops/client")
	list.Stderr = t.Output()
	output, err := list.Output()
	if err != nil {
		t.Fatal(err)
	}

	exportFiles := map[string]string{}
	var publicPaths []string
	for line := range strings.Lines(string(output)) {
		fields := strings.Split(strings.TrimSpace(line), "\t")
		path, exportFile, module := fields[0], fields[1], fields[2]
		exportFiles[path] = exportFile
		if module == "postraft" && !isInternal(path) {
			publicPaths = append(publicPaths, path)
		}
	}
	open := func(path string) (io.ReadCloser, error) { return os.Open(exportFiles[path]) }
	compiled := importer.ForCompiler(token.NewFileSet(), "gc", open)
	var packages []*types.Package
	for _, path := range publicPaths {
		pkg, err := compiled.Import(path)
		if err != nil {
			t.Fatal(err)
		}
		packages = append(packages, pkg)
	}
	return packages
}

// promisedNames returns the documented names, the types that they use, and the constants of those types.
func promisedNames(packages []*types.Package, speller speller) []types.Object {
	var exported []types.Object
	for _, pkg := range packages {
		for _, name := range pkg.Scope().Names() {
			if token.IsExported(name) {
				exported = append(exported, pkg.Scope().Lookup(name))
			}
		}
	}
	used := typeSet{}
	for _, object := range exported {
		if isDocumented(object) {
			used.add(object.Type())
		}
	}
	// No signature names the commands that a program passes as an fsm.Body.
	for _, object := range exported {
		if isCommand(object) {
			used.add(object.Type())
		}
	}

	return slices.DeleteFunc(exported, func(object types.Object) bool {
		if isDocumented(object) {
			return false
		}
		named, isNamed := types.Unalias(object.Type()).(*types.Named)
		if !isNamed || !used[named.Obj()] {
			return true
		}
		_, isConstant := object.(*types.Const)
		return !isConstant && speller.publicName(qualifiedNameOf(named.Obj())) != qualifiedNameOf(object)
	})
}

func isDocumented(object types.Object) bool {
	name := qualifiedNameOf(object)
	return name.path == "postraft/ops/client" || name.path == "postraft/ops/api" ||
		name.String() == "dict.Fold" || name.String() == "fsm.ReadSnapshot"
}

// isCommand reports whether an object is a type that implements fsm.Body.
func isCommand(object types.Object) bool {
	_, isType := object.(*types.TypeName)
	if !isType || object.Pkg().Path() != "postraft/fsm" {
		return false
	}
	body := object.Pkg().Scope().Lookup("Body").Type().Underlying().(*types.Interface)
	return types.Implements(types.NewPointer(object.Type()), body)
}

// A typeSet holds named types of this module.
type typeSet map[*types.TypeName]bool

// add adds the named types in typ, and those in their exported fields and methods.
func (s typeSet) add(typ types.Type) {
	switch typ := types.Unalias(typ).(type) {
	case *types.Named:
		s.addNamed(typ)
	case *types.Map:
		s.add(typ.Key())
		s.add(typ.Elem())
	case interface{ Elem() types.Type }: // a pointer, a slice, an array or a channel
		s.add(typ.Elem())
	case *types.Signature:
		for variable := range typ.Params().Variables() {
			s.add(variable.Type())
		}
		for variable := range typ.Results().Variables() {
			s.add(variable.Type())
		}
	case *types.Struct:
		for field := range typ.Fields() {
			if field.Exported() || field.Embedded() {
				s.add(field.Type())
			}
		}
	case *types.Interface:
		for method := range typ.Methods() {
			s.addMethod(method)
		}
	}
}

func (s typeSet) addNamed(typ *types.Named) {
	for argument := range typ.TypeArgs().Types() {
		s.add(argument)
	}
	declared := typ.Obj()
	if s[declared] || declared.Pkg() == nil || !strings.HasPrefix(declared.Pkg().Path(), "postraft/") {
		return
	}
	// A tables.Node is the running agent. Package api takes one to describe it, but no other program has one.
	if qualifiedNameOf(declared).String() == "ops_tables.Node" {
		return
	}
	s[declared] = true
	s.add(typ.Underlying())
	for method := range typ.Methods() {
		s.addMethod(method)
	}
}

func (s typeSet) addMethod(method *types.Func) {
	if method.Exported() {
		s.add(method.Type())
	}
}
