package agent_test

// This file compares the endpoints that the agent assembles from its features with their description in openapi.json.

import (
	"cmp"
	"encoding/json"
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"os"
	"path"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"postraft/cluster"
	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/agent"
	"postraft/ops/api"
	"postraft/ops/helpdesk"
	"postraft/ops/helpdesk/people"
	"postraft/ops/route"
	"postraft/ops/server/apiv1"
	"postraft/ops/server/gate"
	"postraft/ops/service"
	"postraft/ops/service/auth"
	"postraft/ops/tables"
)

// These types are the parts of an OpenAPI document that the tests look at.
type (
	document struct {
		Paths      map[string]map[string]json.RawMessage
		Components struct {
			Schemas    map[string]*schema
			Parameters map[string]parameter
		}
	}
	operation struct {
		OperationID string
		Parameters  []parameter
		RequestBody content
		Responses   map[string]content
	}
	parameter struct {
		Ref      string `json:"$ref"`
		Name, In string
	}
	content struct {
		Content map[string]struct{ Schema *schema }
	}
	schema struct {
		Ref        string `json:"$ref"`
		Properties map[string]*schema
		Items      *schema
		AllOf      []*schema
		OneOf      []*schema
	}
)

// endpoints returns those of an agent.
func endpoints() apiv1.Endpoints {
	return apiv1.WithCore(agent.NewServerConfig(service.Config{}, nil).Endpoints...)
}

// loadDocument returns openapi.json and its operations, by their patterns.
func loadDocument(t *testing.T) (document, map[string]operation) {
	var doc document
	text, err := os.ReadFile("../server/apiv1/openapi.json")
	if err != nil {
		t.Fatal(err)
	}
	if err := json.Unmarshal(text, &doc); err != nil {
		t.Fatal(err)
	}
	operations := map[string]operation{}
	for path, methods := range doc.Paths {
		delete(methods, "parameters")
		for method, text := range methods {
			var op operation
			if err := json.Unmarshal(text, &op); err != nil {
				t.Fatal(err)
			}
			operations[strings.ToUpper(method)+" "+strings.Replace(path, "{key}", "{key...}", 1)] = op
		}
	}
	return doc, operations
}

// TestOpenAPI_Endpoints ensures that openapi.json describes exactly the endpoints that a token can use.
func TestOpenAPI_Endpoints(t *testing.T) {
	_, operations := loadDocument(t)
	onlyForTheClient := []string{"POST /v1/tables/{table}/entries", "POST /v1/commands", "GET /v1/tables/{table}/uses"}
	var served []string
	for pattern, endpoint := range endpoints() {
		if endpoint.Policy.Needs != auth.OperatorOnly && !slices.Contains(onlyForTheClient, pattern) {
			served = append(served, pattern)
		}
	}
	compareNames(t, "endpoint", served, slices.Collect(maps.Keys(operations)))
}

// TestOpenAPI_OperationIDs ensures that code generators find a unique name for each operation.
func TestOpenAPI_OperationIDs(t *testing.T) {
	_, operations := loadDocument(t)
	patterns := map[string]string{}
	for pattern, op := range operations {
		if !token.IsIdentifier(op.OperationID) {
			t.Errorf("%s has the operationId %q, which is not an identifier", pattern, op.OperationID)
		}
		if other, taken := patterns[op.OperationID]; taken {
			t.Errorf("%s and %s both have the operationId %q", pattern, other, op.OperationID)
		}
		patterns[op.OperationID] = pattern
	}
}

// TestOpenAPI_Fields ensures that each request and reply has exactly the fields that openapi.json describes, at any depth.
func TestOpenAPI_Fields(t *testing.T) {
	type bodies struct{ request, reply any }
	types := map[string]bodies{
		"GET /v1/openapi.json":                       {},
		"GET /v1/status":                             {reply: api.Status{}},
		"GET /v1/members":                            {reply: []cluster.Member{}},
		"GET /v1/relays":                             {reply: api.Relays{}},
		"GET /v1/purposes":                           {reply: []api.TablePurpose{}},
		"GET /v1/tables":                             {reply: []fsm.TableInfo{}},
		"GET /v1/tables/{table}":                     {reply: fsm.TableInfo{}},
		"PUT /v1/tables/{table}":                     {reply: api.ImportReply{}},
		"POST /v1/tables/{table}/diff":               {reply: api.DiffReply{}},
		"POST /v1/tables/{table}/restore":            {reply: apiv1.RestoreReply{}},
		"GET /v1/tables/{table}/watch":               {reply: api.WatchLine{}},
		"GET /v1/tables/{table}/steps":               {},
		"GET /v1/tables/{table}/entries":             {reply: []fsm.Entry{}},
		"GET /v1/tables/{table}/entries/{key...}":    {reply: tables.Explanation{}},
		"PUT /v1/tables/{table}/entries/{key...}":    {request: apiv1.PutBody{}, reply: api.ChangeReply{}},
		"DELETE /v1/tables/{table}/entries/{key...}": {reply: api.ChangeReply{}},
		"POST /v1/tables/{table}/ban":                {request: api.BanRequest{}, reply: api.BanReply{}},
		"POST /v1/tables/{table}/unban":              {request: api.UnbanRequest{}, reply: api.BanReply{}},
		"GET /v1/check":                              {reply: api.Review{}},
		"GET /v1/history":                            {reply: []fsm.TableRecord{}},
		"GET /v1/tables/{table}/history":             {reply: tables.History{}},
		"POST /v1/tables/{table}/undo":               {reply: apiv1.UndoEntryReply{}},
		"POST /v1/undo":                              {reply: apiv1.UndoChangeReply{}},
		"GET /v1/route":                              {reply: route.Result{}},
		"GET /v1/find":                               {reply: tables.Found{}},
		"POST /v1/replace":                           {request: tables.Replacement{}, reply: helpdesk.ReplaceReply{}},
		"POST /v1/apply":                             {reply: api.ApplyReply{}},
		"POST /v1/batch":                             {request: api.BatchRequest{}, reply: api.BatchReply{}},
		"POST /v1/people/arrival":                    {request: people.Arrival{}, reply: api.PersonReply{}},
		"POST /v1/people/name-change":                {request: people.NameChange{}, reply: api.PersonReply{}},
		"POST /v1/people/departure":                  {request: helpdesk.DepartureBody{}, reply: api.PersonReply{}},
		"GET /v1/tokens":                             {reply: []api.Token{}},
		"POST /v1/tokens":                            {request: apiv1.CreateTokenBody{}},
		"PATCH /v1/tables/{table}":                   {request: apiv1.SettingsBody{}, reply: api.ChangeReply{}},
		"DELETE /v1/tables/{table}":                  {reply: api.ChangeReply{}},
		"PATCH /v1/tables/{table}/entries/{key...}":  {request: apiv1.MembersBody{}, reply: api.ChangeReply{}},
		"PATCH /v1/tokens/{name}":                    {request: api.TokenChange{}, reply: api.Token{}},
		"DELETE /v1/tokens/{name}":                   {},
	}
	doc, operations := loadDocument(t)
	compareNames(t, "endpoint in this test", slices.Collect(maps.Keys(operations)), slices.Collect(maps.Keys(types)))

	compare := func(where string, value any, described *schema) {
		var actual []string
		if value != nil {
			actual = fieldsOfType(t, "", reflect.TypeOf(value))
		}
		// The hash of a token is stored but never sent. A problem inside a stream has no HTTP status.
		actual = slices.DeleteFunc(actual, func(field string) bool { return field == ".hash" })
		documented := slices.DeleteFunc(doc.fieldsOf("", described), func(field string) bool {
			return field == ".error.title" || field == ".error.status"
		})
		compareNames(t, "field of "+where, actual, documented)
		// A field that two parts of an allOf describe must match both, and generators pick one of them.
		slices.Sort(documented)
		for i := 1; i < len(documented); i++ {
			if documented[i] == documented[i-1] {
				t.Errorf("%s describes the field %s twice", where, documented[i])
			}
		}
	}
	for pattern, op := range operations {
		compare(pattern+", request", types[pattern].request, op.RequestBody.Content["application/json"].Schema)
		compare(pattern+", reply", types[pattern].reply, op.Responses["200"].Content["application/json"].Schema)
	}
	compare("a problem", apiv1.Problem{}, doc.Components.Schemas["Problem"])
}

// fieldsOf returns the paths of all properties of a schema.
func (d document) fieldsOf(prefix string, s *schema) []string {
	switch {
	case s == nil:
		return nil
	case s.Ref != "":
		return d.fieldsOf(prefix, d.Components.Schemas[path.Base(s.Ref)])
	}
	fields := d.fieldsOf(prefix, s.Items)
	for _, part := range slices.Concat(s.AllOf, s.OneOf) {
		fields = append(fields, d.fieldsOf(prefix, part)...)
	}
	for name, property := range s.Properties {
		fields = append(fields, prefix+"."+name)
		fields = append(fields, d.fieldsOf(prefix+"."+name, property)...)
	}
	return fields
}

// fieldsOfType returns the paths of all fields in the JSON of a type.
func fieldsOfType(t *testing.T, prefix string, typ reflect.Type) []string {
	switch {
	case typ.Kind() == reflect.Pointer, typ.Kind() == reflect.Slice:
		return fieldsOfType(t, prefix, typ.Elem())
	case typ.Kind() != reflect.Struct, typ == reflect.TypeFor[time.Time]():
		return nil
	case typ == reflect.TypeFor[apiv1.SettingsBody]():
		shown := fieldsOfSample(t, prefix, reflect.TypeFor[fsm.TableSettings]())
		return slices.DeleteFunc(shown, func(field string) bool { return field == prefix+".no_utf8" })
	case typ == reflect.TypeFor[apiv1.UndoEntryReply]():
		return append(fieldsOfType(t, prefix, typ.Field(0).Type), fieldsOfType(t, prefix, typ.Field(1).Type)...)
	case typ.Implements(reflect.TypeFor[json.Marshaler]()):
		return fieldsOfSample(t, prefix, typ)
	}
	var fields []string
	// The visible fields include those of embedded structs, unless an outer field shadows them.
	for _, field := range reflect.VisibleFields(typ) {
		name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
		isEmbedded := field.Anonymous && name == ""
		if !isEmbedded && field.IsExported() && name != "-" {
			fields = append(fields, prefix+"."+name)
			fields = append(fields, fieldsOfType(t, prefix+"."+name, field.Type)...)
		}
	}
	return fields
}

// fieldsOfSample is fieldsOfType for a type with its own MarshalJSON. It encodes a value in which everything is set.
func fieldsOfSample(t *testing.T, prefix string, typ reflect.Type) []string {
	binary := []byte("\xff")
	item := dict.PlainItem(binary).PutTemporary(binary, time.Now()).WithNote("note")
	record := fsm.Record{
		Index:  1,
		Time:   time.Now(),
		Whole:  true,
		Origin: fsm.Origin{Node: "n", Token: "t", User: "u", Way: fsm.WayUndo},
		Change: fsm.NewChange(binary, item, item),
	}
	counted := fsm.TableRecord{Table: "t", Op: "replace", Record: &record, Added: 1, Changed: 1, Removed: 1}
	for _, sample := range []any{record, counted, fsm.TableSettings{Settings: dict.Settings{NoUTF8: true, OnProblem: "refuse"}}} {
		if reflect.TypeOf(sample) != typ {
			continue
		}
		encoded, _ := json.Marshal(sample)
		var object map[string]any
		if err := json.Unmarshal(encoded, &object); err != nil {
			t.Fatal(err)
		}
		var fields []string
		for name := range object {
			fields = append(fields, prefix+"."+name)
		}
		return fields
	}
	t.Fatalf("%v has its own MarshalJSON, and needs a sample in this test", typ)
	return nil
}

// TestOpenAPI_Parameters ensures that each endpoint reads exactly the query parameters that openapi.json describes. It finds
// them in the source of the handler and of the functions that the handler calls.
func TestOpenAPI_Parameters(t *testing.T) {
	doc, operations := loadDocument(t)
	parameters := parametersByPattern(t)
	for pattern, op := range operations {
		read := parameters[pattern]
		if strings.Contains(pattern, "{key...}") {
			read = slices.DeleteFunc(read, func(name string) bool { return name == "key" })
		}
		if endpoints()[pattern].Policy.Fresh {
			read = append(read, "local", "consistent")
		}

		var described []string
		for _, p := range op.Parameters {
			if p.Ref != "" {
				p = doc.Components.Parameters[path.Base(p.Ref)]
			}
			if p.In == "query" {
				described = append(described, p.Name)
			}
		}
		compareNames(t, "parameter of "+pattern, read, described)
	}
}

// TestParameters_KnownToGate ensures that the gate takes no parameter of an endpoint for a misspelling.
func TestParameters_KnownToGate(t *testing.T) {
	for _, name := range slices.Concat(slices.Collect(maps.Values(parametersByPattern(t)))...) {
		if !gate.IsKnownParameter(name) {
			t.Errorf("the gate does not know the parameter %s", name)
		}
	}
}

// parametersByPattern returns the query parameters that each endpoint reads. A feature has its handlers in a file endpoints.go.
func parametersByPattern(t *testing.T) map[string][]string {
	core, _ := filepath.Glob("../server/apiv1/*.go")
	packages := [][]string{slices.DeleteFunc(core, func(path string) bool { return strings.HasSuffix(path, "_test.go") })}
	features, _ := filepath.Glob("../*/endpoints.go")
	nested, _ := filepath.Glob("../*/*/endpoints.go")
	for _, path := range slices.Concat(features, nested) {
		packages = append(packages, []string{path})
	}
	parameters := map[string][]string{}
	for _, paths := range packages {
		functions := parseFunctions(t, paths)
		for pattern, handler := range handlerExpressions(cmp.Or(functions["endpoints"], functions["Endpoints"])) {
			parameters[pattern] = parametersIn(handler, functions, map[string]bool{})
		}
	}
	compareNames(t, "handler", slices.Collect(maps.Keys(parameters)), slices.Collect(maps.Keys(endpoints())))
	return parameters
}

// parseFunctions returns the functions and methods in some files, by name.
func parseFunctions(t *testing.T, paths []string) map[string]*ast.FuncDecl {
	functions := map[string]*ast.FuncDecl{}
	for _, path := range paths {
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		for _, decl := range file.Decls {
			if function, ok := decl.(*ast.FuncDecl); ok {
				functions[function.Name.Name] = function
			}
		}
	}
	return functions
}

// handlerExpressions returns the elements of the map literal in the function endpoints, by pattern.
func handlerExpressions(endpoints *ast.FuncDecl) map[string]ast.Node {
	handlers := map[string]ast.Node{}
	ast.Inspect(endpoints, func(node ast.Node) bool {
		if element, ok := node.(*ast.KeyValueExpr); ok {
			for _, pattern := range stringLiterals(element.Key) {
				handlers[pattern] = element.Value
			}
		}
		return true
	})
	return handlers
}

// parametersIn returns the query parameters that some code reads, itself or through other functions.
func parametersIn(code ast.Node, functions map[string]*ast.FuncDecl, visited map[string]bool) []string {
	var names []string
	ast.Inspect(code, func(node ast.Node) bool {
		switch node := node.(type) {
		case *ast.Ident:
			// rejectDryRun reads its parameter only to refuse it.
			if function := functions[node.Name]; function != nil && !visited[node.Name] && node.Name != "rejectDryRun" {
				visited[node.Name] = true
				names = append(names, parametersIn(function.Body, functions, visited)...)
			}
		case *ast.SelectorExpr:
			if node.Sel.Name == "FoldedKey" {
				names = append(names, "key", "exact")
			}
		case *ast.IndexExpr:
			if call, ok := node.X.(*ast.CallExpr); ok && calledName(call) == "Query" {
				names = append(names, stringLiterals(node.Index)...)
			}
		case *ast.CallExpr:
			if slices.Contains([]string{"Query", "Flag", "requiredNumber", "optionalNumber", "queryFormat"}, calledName(node)) {
				names = append(names, stringLiterals(node.Args...)...)
			}
		}
		return true
	})
	return names
}

func calledName(call *ast.CallExpr) string {
	switch function := call.Fun.(type) {
	case *ast.Ident:
		return function.Name
	case *ast.SelectorExpr:
		return function.Sel.Name
	}
	return ""
}

func stringLiterals(expressions ...ast.Expr) []string {
	var values []string
	for _, expression := range expressions {
		if literal, ok := expression.(*ast.BasicLit); ok && literal.Kind == token.STRING {
			value, _ := strconv.Unquote(literal.Value)
			values = append(values, value)
		}
	}
	return values
}

// compareNames reports each name that only one of the two lists has.
func compareNames(t *testing.T, what string, actual, described []string) {
	t.Helper()
	for _, name := range actual {
		if !slices.Contains(described, name) {
			t.Errorf("undocumented %s: %s", what, name)
		}
	}
	for _, name := range described {
		if !slices.Contains(actual, name) {
			t.Errorf("documented but missing %s: %s", what, name)
		}
	}
}
