package server

// This file validates every reply that any test of this package receives from the API against openapi.json.

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"mime"
	"net/http"
	"os"
	"strings"
	"sync"
	"testing"

	"github.com/santhosh-tekuri/jsonschema/v6"

	"postraft/ops/api"
)

const (
	descriptionFile = "apiv1/openapi.json"

	// maxValidated is the size of the largest body that is validated, in bytes. Larger ones occur only in the tests that measure
	// memory, which a copy would disturb.
	maxValidated = 1 << 20
)

// A description is openapi.json, with its schemas compiled. It is immutable.
type description struct {
	paths      *http.ServeMux            // finds the pattern of an operation; it has no real handlers
	operations map[string]describedReply // the reply with status 200, by pattern
	problem    describedReply
}

// A describedReply has the schema for each media type of a reply.
type describedReply map[string]*jsonschema.Schema

// loadDescription compiles the description once for all tests.
var loadDescription = sync.OnceValues(func() (*description, error) {
	text, err := os.ReadFile(descriptionFile)
	if err != nil {
		return nil, err
	}
	var document struct {
		Paths map[string]map[string]json.RawMessage
	}
	if err := json.Unmarshal(text, &document); err != nil {
		return nil, err
	}
	compiler := jsonschema.NewCompiler()
	compiler.AssertFormat()
	problem, err := compiler.Compile(descriptionFile + "#/components/schemas/Problem")
	if err != nil {
		return nil, err
	}

	d := &description{
		paths:      http.NewServeMux(),
		operations: map[string]describedReply{},
		problem:    describedReply{"application/problem+json": problem},
	}
	for path, methods := range document.Paths {
		delete(methods, "parameters")
		for method, operation := range methods {
			pattern := strings.ToUpper(method) + " " + strings.Replace(path, "{key}", "{key...}", 1)
			d.paths.Handle(pattern, http.NotFoundHandler())
			d.operations[pattern], err = compileReply(compiler, "#/paths/"+pointerToken(path)+"/"+method, operation)
			if err != nil {
				return nil, err
			}
		}
	}
	return d, nil
})

// compileReply compiles the schemas of the successful reply of the operation at a JSON pointer.
func compileReply(compiler *jsonschema.Compiler, pointer string, operation json.RawMessage) (describedReply, error) {
	var parsed struct {
		Responses map[string]struct{ Content map[string]json.RawMessage }
	}
	if err := json.Unmarshal(operation, &parsed); err != nil {
		return nil, err
	}
	reply := describedReply{}
	for mediaType := range parsed.Responses["200"].Content {
		schema, err := compiler.Compile(descriptionFile + pointer + "/responses/200/content/" + pointerToken(mediaType) + "/schema")
		if err != nil {
			return nil, err
		}
		reply[mediaType] = schema
	}
	return reply, nil
}

// pointerToken escapes a key for a JSON pointer in a URL.
func pointerToken(key string) string {
	return strings.NewReplacer("/", "~1", "{", "%7B", "}", "%7D").Replace(key)
}

// validate returns an error if a reply differs from its description.
func (d *description) validate(request *http.Request, reply *recordedReply) error {
	_, pattern := d.paths.Handler(request)
	described, isDescribed := d.operations[pattern]
	mediaType, _, _ := mime.ParseMediaType(reply.Header().Get("Content-Type"))
	switch {
	case reply.Header().Get(api.FeaturesHeader) == "":
		return nil // The console has replied.
	case reply.status == http.StatusNotModified || request.Method == http.MethodHead:
		return nil
	case reply.status != http.StatusOK:
		described = d.problem
	case !isDescribed || mediaType == "" && isAboutEntryStream(request):
		return nil // Only our own client uses this endpoint or format; see TestOpenAPI_Endpoints.
	}

	schema, isDescribed := described[mediaType]
	if !isDescribed {
		return fmt.Errorf("the media type %q is not described", mediaType)
	}
	if !strings.HasSuffix(mediaType, "json") || reply.size > maxValidated {
		return nil
	}
	// A watch sends one document per line.
	decoder := json.NewDecoder(&reply.body)
	decoder.UseNumber()
	for {
		var document any
		err := decoder.Decode(&document)
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		if err := schema.Validate(document); err != nil {
			return err
		}
	}
}

// isAboutEntryStream reports whether a request asks for, or may send, the binary format of our own client. The reply has no media type.
func isAboutEntryStream(request *http.Request) bool {
	sendsText := strings.HasPrefix(request.Header.Get("Content-Type"), "text/")
	return strings.Contains(request.Header.Get("Accept"), api.EntriesMediaType) || strings.HasSuffix(request.URL.Path, "/diff") && !sendsText
}

// A recordedReply passes a reply on, and keeps its status and the start of its body.
type recordedReply struct {
	http.ResponseWriter
	status int
	size   int
	body   bytes.Buffer
}

func (r *recordedReply) WriteHeader(status int) {
	r.status = status
	r.ResponseWriter.WriteHeader(status)
}

func (r *recordedReply) Write(p []byte) (int, error) {
	r.size += len(p)
	if r.size <= maxValidated {
		r.body.Write(p)
	}
	return r.ResponseWriter.Write(p)
}

// Unwrap lets an http.ResponseController flush the reply and set deadlines.
func (r *recordedReply) Unwrap() http.ResponseWriter {
	return r.ResponseWriter
}

// listenValidated is Listen for a server whose replies fail the test unless they match openapi.json.
func listenValidated(t testing.TB, config Config) *Server {
	t.Helper()
	d, err := loadDescription()
	if err != nil {
		t.Fatal(err)
	}
	s, err := Listen(config)
	if err != nil {
		t.Fatal(err)
	}
	if _, isBenchmark := t.(*testing.B); isBenchmark {
		return s
	}
	for _, server := range []*http.Server{s.local, s.remote} {
		next := server.Handler
		server.Handler = http.HandlerFunc(func(w http.ResponseWriter, request *http.Request) {
			reply := &recordedReply{ResponseWriter: w, status: http.StatusOK}
			next.ServeHTTP(reply, request)
			if err := d.validate(request, reply); err != nil {
				t.Errorf("the reply %d to %s %.100s does not match openapi.json: %v", reply.status, request.Method, request.URL, err)
			}
		})
	}
	return s
}
