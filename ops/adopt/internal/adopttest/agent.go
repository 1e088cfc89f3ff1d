package adopttest

import (
	"encoding/json"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"postraft/dict"
	"postraft/dict/base/testkit"
	"postraft/fsm"
	"postraft/ops/adopt/adoptedfile"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/adopt/migration"
	"postraft/ops/api"
	"postraft/ops/client"
	"postraft/ops/opstest/hosttest"
)

// A Refusal is the reply of a scripted agent that makes the request fail.
type Refusal struct {
	Kind api.Kind
}

// ScriptedAgent returns a client of an agent whose replies come from a function. That gets requests such as "GET status", one at a time.
func ScriptedAgent(t *testing.T, reply func(request string) any) *client.Client {
	t.Helper()
	return ScriptedAgentWithBodies(t, func(request string, _ []byte) any { return reply(request) })
}

// ScriptedAgentWithBodies is like ScriptedAgent, but the function also gets the body of each request. A reply of the type []byte is sent as
// it is, and any other as JSON.
func ScriptedAgentWithBodies(t *testing.T, reply func(request string, body []byte) any) *client.Client {
	t.Helper()
	socket := filepath.Join(hosttest.ShortDir(t), "s")
	listener, err := net.Listen("unix", socket)
	Must(t, err)
	var mu sync.Mutex
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		w.Header().Set("Content-Type", "application/json")
		w.Header().Set("Postraft-Api", "1")
		body, _ := io.ReadAll(r.Body) // A client that has given up ignores the reply.
		result := reply(r.Method+" "+strings.TrimPrefix(r.URL.Path, "/v1/"), body)
		if raw, isRaw := result.([]byte); isRaw {
			w.Write(raw)
			return
		}
		if refusal, isRefusal := result.(Refusal); isRefusal {
			w.WriteHeader(http.StatusBadRequest)
			result = api.Errorf(refusal.Kind, "the script refuses this request")
		}
		json.NewEncoder(w).Encode(result)
	})}
	var serving sync.WaitGroup
	serving.Go(func() { server.Serve(listener) })
	t.Cleanup(func() {
		server.Close()
		serving.Wait()
	})
	return client.New(socket, testkit.LongPatience)
}

// AddAgent gives a host an agent that can be configured, and that has these hash tables. Its files are in a new directory.
func AddAgent(t *testing.T, host *observe.Host, raftTables ...string) {
	dir := t.TempDir()
	host.Agent.AgentPaths = migration.AgentPaths{
		RunDir:     dir,
		DataDir:    dir,
		ConfigFile: filepath.Join(dir, "postraft.cf"),
		AdoptFile:  filepath.Join(dir, "postraft-adopt.cf"),
	}
	for _, name := range raftTables {
		host.Agent.Status.Tables = append(host.Agent.Status.Tables, fsm.TableInfo{Name: name, Type: dict.TypeHash})
	}
	host.Files = map[string][]byte{}
}

// TrackOriginals makes the agent of a host list the files from which its tables were migrated.
func TrackOriginals(t *testing.T, host *observe.Host, originals ...adoptedfile.Original) {
	t.Helper()
	list, err := json.Marshal(originals)
	Must(t, err)
	Must(t, os.WriteFile(filepath.Join(host.Agent.DataDir, "adopted.json"), list, 0o600))
}
