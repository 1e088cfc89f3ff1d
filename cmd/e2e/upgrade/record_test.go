package upgrade

import (
	"bytes"
	"encoding/json"
	"io"
	"maps"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"unicode/utf8"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/kit"
	"postraft/ops/api"
)

// This file records what the command of this version asks, and what its agent answers. Only "make testdata" uses it.

// nodeDirMark stands for the temporary directory of the agent in a recording.
const nodeDirMark = "NODE_DIR"

// A recorder stands between the command and an agent.
type recorder struct {
	node *clitest.Node

	mu        sync.Mutex // guards the fields below
	command   string
	lastIndex string // of the latest reply to a change
	log       bytes.Buffer
}

// record runs the command lines of a script against a node, and returns the exchanges as lines of JSON. The standard input of a
// command follows " <". DIR stands for a directory, and INDEX for the raft index of the latest change.
func record(t *testing.T, node *clitest.Node, script string) []byte {
	dir := kit.ShortDir(t)
	listener, err := net.Listen("unix", filepath.Join(dir, api.AdminSocket))
	if err != nil {
		t.Fatal(err)
	}
	r := &recorder{node: node}
	server := &http.Server{Handler: r}
	var serving sync.WaitGroup
	serving.Go(func() { server.Serve(listener) })

	command := clitest.NewCLI(t, dir)
	for _, line := range listedIn(t, script) {
		name, input, _ := strings.Cut(line, " <")
		index := r.begin(name)
		args := strings.Fields(strings.NewReplacer("DIR", dir, "INDEX", index).Replace(name))
		command.RunIn(strings.ReplaceAll(input, `\n`, "\n"), args...)
	}
	server.Shutdown(t.Context())
	serving.Wait()
	return bytes.ReplaceAll(r.log.Bytes(), []byte(node.Dir), []byte(nodeDirMark))
}

// begin names the command of the next requests, and returns the index of the latest change.
func (r *recorder) begin(command string) string {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.command = command
	return r.lastIndex
}

// ServeHTTP forwards a request and records the exchange. A failure shows in the recording, which then cannot be replayed.
func (r *recorder) ServeHTTP(w http.ResponseWriter, request *http.Request) {
	r.mu.Lock()
	defer r.mu.Unlock()
	body, _ := io.ReadAll(request.Body)
	forwarded, _ := http.NewRequest(request.Method, "http://agent"+request.RequestURI, bytes.NewReader(body))
	forwarded.Header = request.Header
	reply := r.node.Send(forwarded)
	replyBody, _ := io.ReadAll(reply.Body)
	isChange := request.Method != http.MethodGet && request.URL.Query().Get("dry_run") != "true"
	if isChange && reply.StatusCode == http.StatusOK {
		r.lastIndex = reply.Header.Get(api.IndexHeader)
	}
	json.NewEncoder(&r.log).Encode(exchange{
		Command: r.command,
		Method:  request.Method,
		Target:  request.RequestURI,
		Request: newMessage(request.Header, body, "Accept", "Content-Type", "Expect", api.TimeoutHeader),
		Status:  reply.StatusCode,
		Reply:   newMessage(reply.Header, replyBody, "Content-Type", api.IndexHeader, api.VersionHeader),
	})

	maps.Copy(w.Header(), reply.Header)
	w.WriteHeader(reply.StatusCode)
	w.Write(replyBody)
}

func newMessage(header http.Header, body []byte, names ...string) message {
	m := message{Header: map[string]string{}}
	for _, name := range names {
		if value := header.Get(name); value != "" {
			m.Header[name] = value
		}
	}
	if utf8.Valid(body) && !bytes.Contains(body, []byte{0}) {
		m.Text = string(body)
	} else {
		m.Bytes = body
	}
	return m
}
