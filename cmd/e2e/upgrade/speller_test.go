package upgrade

import (
	"go/token"
	"go/types"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// A speller writes Go types as a program outside this module must write them. Such a program cannot import an internal package, but it
// can use a public alias of an internal type. A type that has moved below "internal" thereby remains part of the recorded signatures.
type speller struct {
	aliases map[qualifiedName]qualifiedName // the public alias of each internal type that has one
}

// A qualifiedName is a declared name with the import path of its package.
type qualifiedName struct {
	path string
	name string
}

func qualifiedNameOf(object types.Object) qualifiedName {
	return qualifiedName{path: object.Pkg().Path(), name: object.Name()}
}

// String returns the name as the recorded program spells it, such as ops_check.Tables.
func (n qualifiedName) String() string {
	return importName(n.path) + "." + n.name
}

// importName returns an identifier for a package. It contains the whole path, because several packages have the same name.
func importName(path string) string {
	return strings.NewReplacer("postraft/", "", "github.com/", "", "/", "_", ".", "_", "-", "_").Replace(path)
}

func isInternal(path string) bool {
	return slices.Contains(strings.Split(path, "/"), "internal")
}

// newSpeller returns a speller that knows the exported aliases of the given public packages.
func newSpeller(packages []*types.Package) speller {
	s := speller{aliases: map[qualifiedName]qualifiedName{}}
	for _, pkg := range packages {
		for _, name := range pkg.Scope().Names() {
			declared, isType := pkg.Scope().Lookup(name).(*types.TypeName)
			if isType && declared.Exported() && declared.IsAlias() {
				s.addAlias(declared)
			}
		}
	}
	return s
}

// addAlias records an alias if it stands for an internal type.
func (s speller) addAlias(alias *types.TypeName) {
	target, isNamed := types.Unalias(alias.Type()).(*types.Named)
	if isNamed && isInternal(target.Obj().Pkg().Path()) {
		s.aliases[qualifiedNameOf(target.Obj())] = qualifiedNameOf(alias)
	}
}

// publicName returns the alias of a type if it has one, and otherwise the name itself.
func (s speller) publicName(name qualifiedName) qualifiedName {
	if alias, hasAlias := s.aliases[name]; hasAlias {
		return alias
	}
	return name
}

var (
	// markedName matches a name whose import path spell has put into brackets, such as <postraft/fsm>.Table.
	markedName = regexp.MustCompile(`<([^<> ]+)>\.(\w+)`)

	// compilerName matches the names that the compiler gives to some unnamed results.
	compilerName = regexp.MustCompile(`#\w+`)
)

// spell returns the source text of a type, and the declared names that occur in it.
func (s speller) spell(typ types.Type) (text string, names []qualifiedName) {
	// TypeString lets its caller rename packages but not types, so the names are marked first, and then replaced.
	text = types.TypeString(typ, func(pkg *types.Package) string { return "<" + pkg.Path() + ">" })
	text = markedName.ReplaceAllStringFunc(text, func(marked string) string {
		match := markedName.FindStringSubmatch(marked)
		name := s.publicName(qualifiedName{path: match[1], name: match[2]})
		names = append(names, name)
		return name.String()
	})
	return compilerName.ReplaceAllString(text, "_"), names
}

// canSpell reports whether the result of spell compiles outside this module.
func (s speller) canSpell(typ types.Type) bool {
	text, names := s.spell(typ)
	for _, name := range names {
		if isInternal(name.path) || !token.IsExported(name.name) {
			return false
		}
	}
	return !strings.HasPrefix(text, "untyped ")
}

// TestSpeller_Alias ensures that an internal type can be spelled if, and only if, it has a public alias.
func TestSpeller_Alias(t *testing.T) {
	internal := types.NewPackage("postraft/ops/internal/model", "model")
	moved := types.NewNamed(types.NewTypeName(token.NoPos, internal, "Moved", nil), types.Typ[types.Int], nil)
	slice := types.NewSlice(moved)
	if newSpeller(nil).canSpell(slice) {
		t.Errorf("%v can be spelled without an alias", slice)
	}

	public := types.NewPackage("postraft/ops", "ops")
	alias := types.NewAlias(types.NewTypeName(token.NoPos, public, "Kept", nil), moved)
	public.Scope().Insert(alias.Obj())
	s := newSpeller([]*types.Package{public})
	if !s.canSpell(slice) {
		t.Errorf("%v cannot be spelled with an alias", slice)
	}
	if text, _ := s.spell(slice); text != "[]ops.Kept" {
		t.Errorf("%v is spelled %s, want []ops.Kept", slice, text)
	}
}
