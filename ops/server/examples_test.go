package server

import (
	"encoding/json"
	"fmt"
	"net/url"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/santhosh-tekuri/jsonschema/v6"

	"postraft/ops/opstest"
)

// These types are the parts of openapi.json that have examples.
type (
	exampleOperation struct {
		OperationID string
		Parameters  []exampleParameter
		RequestBody exampleContent
		Responses   map[string]exampleContent

		method string
		path   string
	}
	exampleParameter struct {
		Name    string
		In      string
		Example any
	}
	exampleContent struct {
		Content map[string]struct{ Example any }
	}
)

// loadOperations returns the operations by their IDs. Each also has the parameters of its path.
func loadOperations(t *testing.T) map[string]exampleOperation {
	text, err := os.ReadFile(descriptionFile)
	if err != nil {
		t.Fatal(err)
	}
	type document struct {
		Paths map[string]map[string]json.RawMessage
	}
	operations := map[string]exampleOperation{}
	for path, methods := range mustDecode[document](t, text).Paths {
		var shared []exampleParameter
		if methods["parameters"] != nil {
			shared = mustDecode[[]exampleParameter](t, methods["parameters"])
			delete(methods, "parameters")
		}
		for method, described := range methods {
			op := mustDecode[exampleOperation](t, described)
			op.Parameters = append(op.Parameters, shared...)
			op.method = method
			op.path = path
			operations[op.OperationID] = op
		}
	}
	return operations
}

func mustDecode[T any](t *testing.T, text []byte) T {
	t.Helper()
	var value T
	if err := json.Unmarshal(text, &value); err != nil {
		t.Fatalf("%v: %s", err, text)
	}
	return value
}

// exampleText returns a string as it is, and any other example as JSON with sorted fields.
func exampleText(example any) string {
	if text, isText := example.(string); isText {
		return text
	}
	encoded, _ := json.Marshal(example) // The example was decoded from JSON.
	return string(encoded)
}

// target returns the path and the query of the example request.
func (op exampleOperation) target() string {
	path := op.path
	query := url.Values{}
	for _, parameter := range op.Parameters {
		if parameter.In == "path" {
			path = strings.Replace(path, "{"+parameter.Name+"}", exampleText(parameter.Example), 1)
		} else if parameter.Example != nil {
			query.Set(parameter.Name, exampleText(parameter.Example))
		}
	}
	return path + "?" + query.Encode()
}

// TestOpenAPI_Examples ensures that each example matches its schema, and that its request gets its reply from a real agent.
func TestOpenAPI_Examples(t *testing.T) {
	t.Parallel()
	r := serveLocal(t, opstest.NewNode(t, nil), nil).raw(t)
	r.wants(200, "", "DELETE", "/v1/tables/t", "")
	operations := loadOperations(t)
	compiler := jsonschema.NewCompiler()
	compiler.AssertFormat()

	// validExample returns the example of a body, which is at a JSON pointer below the operation.
	validExample := func(op exampleOperation, pointer string, body exampleContent) (mediaType, text string) {
		for mediaType, content := range body.Content {
			if content.Example == nil {
				continue
			}
			schema := compiler.MustCompile(fmt.Sprintf("%s#/paths/%s/%s/%s/content/%s/schema",
				descriptionFile, pointerToken(op.path), op.method, pointer, pointerToken(mediaType)))
			if err := schema.Validate(content.Example); err != nil {
				t.Errorf("%s: %v", op.OperationID, err)
			}
			return mediaType, exampleText(content.Example)
		}
		return "", ""
	}

	// The history has a user only if a person has logged in to run the test.
	varying := regexp.MustCompile(`("(?:index|version|time|node|leader|age_ms)":)[^,}]+|"user":[^,]+,`)
	for _, id := range []string{
		"importTable", "listTables", "putEntry", "getEntry", "editMembers", "listEntries", "findEntries", "applyBatch", "deleteEntry", "listChanges",
	} {
		op := operations[id]
		mediaType, request := validExample(op, "requestBody", op.RequestBody)
		_, want := validExample(op, "responses/200", op.Responses["200"])
		_, reply, _ := r.do(strings.ToUpper(op.method), op.target(), request, "Content-Type", mediaType)
		got := exampleText(mustDecode[any](t, []byte(reply)))
		if varying.ReplaceAllString(got, "$1") != varying.ReplaceAllString(want, "$1") {
			t.Errorf("%s replies\n%s, but its example is\n%s", id, got, want)
		}
	}
}
