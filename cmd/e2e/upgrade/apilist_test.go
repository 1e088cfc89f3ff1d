package upgrade

// This file describes Go declarations as lines of text, like the files in the "api" directory of the Go distribution:
//
//	method ops/client.Client.Table func(context.Context, string) (fsm.TableInfo, error)
//	type fsm.TableInfo struct
//	field fsm.TableInfo.Name string json:name
//
// A compatible change, such as a new field or a renamed parameter, keeps every line. An incompatible change alters or removes one.

import (
	"cmp"
	"fmt"
	"go/types"
	"reflect"
	"slices"
	"strings"
)

// An apiList collects the lines of some functions, and of all types of this module that their signatures lead to.
type apiList struct {
	lines   map[string]bool
	visited map[string]bool // the names of the types that have their lines

	// publicAliases has the alias under which another module names a type. See isPublicName.
	publicAliases map[*types.TypeName]*types.TypeName
}

func newAPIList(packages map[string]*types.Package) *apiList {
	l := &apiList{
		lines:         map[string]bool{},
		visited:       map[string]bool{},
		publicAliases: map[*types.TypeName]*types.TypeName{},
	}
	for _, pkg := range packages {
		for _, name := range pkg.Scope().Names() {
			alias, isAlias := pkg.Scope().Lookup(name).Type().(*types.Alias)
			if !isAlias || !alias.Obj().Exported() || isInternal(pkg) {
				continue
			}
			if target, isNamed := alias.Rhs().(*types.Named); isNamed && isPublicName(alias.Obj(), target.Obj()) {
				l.publicAliases[target.Obj()] = alias.Obj()
			}
		}
	}
	return l
}

// isPublicName reports whether another module knows a type by an alias. That is so if the type is in an internal package, or has moved
// under the same name to a package below that of the alias, as tables.Drift has to opresult.Drift.
func isPublicName(alias, target *types.TypeName) bool {
	hasMoved := alias.Name() == target.Name() && strings.HasPrefix(target.Pkg().Path(), alias.Pkg().Path()+"/")
	return hasMoved || isInternal(target.Pkg())
}

func isInternal(pkg *types.Package) bool {
	return slices.Contains(strings.Split(pkg.Path(), "/"), "internal")
}

// qualifiedName returns a name such as ops/client.Client.
func qualifiedName(object types.Object) string {
	return strings.TrimPrefix(object.Pkg().Path(), "postraft/") + "." + object.Name()
}

func (l *apiList) addLine(format string, args ...any) {
	l.lines[fmt.Sprintf(format, args...)] = true
}

func (l *apiList) addFunction(function types.Object) {
	l.addLine("func %s %s", qualifiedName(function), l.addType(function.Type()))
}

// addMethods adds the exported methods of a named type, but not its fields.
func (l *apiList) addMethods(receiver types.Type) {
	name := qualifiedName(receiver.(*types.Named).Obj())
	l.visited[name] = true
	for method := range types.NewMethodSet(types.NewPointer(receiver)).Methods() {
		if method.Obj().Exported() {
			l.addLine("method %s.%s %s", name, method.Obj().Name(), l.addType(method.Type()))
		}
	}
}

// addType adds the declared types that occur in a type. It returns the source text of the type, without the names of parameters.
func (l *apiList) addType(typ types.Type) (text string) {
	switch typ := typ.(type) {
	case *types.Alias:
		return l.addDeclaration(typ.Obj())
	case *types.Named:
		return l.addDeclaration(typ.Obj()) + l.addTypeArguments(typ.TypeArgs())
	case *types.Pointer:
		return "*" + l.addType(typ.Elem())
	case *types.Slice:
		return "[]" + l.addType(typ.Elem())
	case *types.Map:
		return "map[" + l.addType(typ.Key()) + "]" + l.addType(typ.Elem())
	case *types.Signature:
		parameters := l.addTuple(typ.Params())
		if typ.Variadic() {
			parameters += "..."
		}
		return "func(" + parameters + ") (" + l.addTuple(typ.Results()) + ")"
	default:
		return typ.String()
	}
}

func (l *apiList) addTuple(tuple *types.Tuple) (text string) {
	var texts []string
	for variable := range tuple.Variables() {
		texts = append(texts, l.addType(variable.Type()))
	}
	return strings.Join(texts, ", ")
}

func (l *apiList) addTypeArguments(arguments *types.TypeList) (text string) {
	var texts []string
	for argument := range arguments.Types() {
		texts = append(texts, l.addType(argument))
	}
	if len(texts) == 0 {
		return ""
	}
	return "[" + strings.Join(texts, ", ") + "]"
}

// addDeclaration adds a declared type if it belongs to this module. It returns the name that another module uses for the type.
func (l *apiList) addDeclaration(declared *types.TypeName) (name string) {
	if declared.Pkg() == nil {
		return declared.Name() // The type is predeclared, such as error.
	}
	name = qualifiedName(cmp.Or(l.publicAliases[declared], declared))
	if l.visited[name] || !strings.HasPrefix(declared.Pkg().Path(), "postraft/") {
		return name
	}
	l.visited[name] = true

	switch underlying := declared.Type().Underlying().(type) {
	case *types.Struct:
		l.addLine("type %s struct", name)
		l.addJSONFields(name, underlying)
	case *types.Interface:
		l.addLine("type %s interface", name)
	default:
		l.addLine("type %s %s", name, l.addType(underlying))
	}
	return name
}

// addJSONFields adds the fields that encoding/json would encode. As in JSON, the fields of an embedded struct belong to the outer type.
func (l *apiList) addJSONFields(typeName string, structure *types.Struct) {
	for i := range structure.NumFields() {
		field := structure.Field(i)
		jsonName, _, _ := strings.Cut(reflect.StructTag(structure.Tag(i)).Get("json"), ",")
		embedded := embeddedStruct(field)
		switch {
		case embedded != nil && jsonName == "":
			l.addJSONFields(typeName, embedded)
		case field.Exported() && jsonName != "-":
			l.addLine("field %s.%s %s json:%s", typeName, field.Name(), l.addType(field.Type()), cmp.Or(jsonName, field.Name()))
		}
	}
}

// embeddedStruct returns the struct that a field embeds, directly or through a pointer. It returns nil for any other field.
func embeddedStruct(field *types.Var) *types.Struct {
	if !field.Embedded() {
		return nil
	}
	typ := field.Type()
	if pointer, isPointer := typ.(*types.Pointer); isPointer {
		typ = pointer.Elem()
	}
	structure, _ := typ.Underlying().(*types.Struct)
	return structure
}
