package apply

// A fakeAgent plays the agent's HTTP API for the recorded tests. All its raft tables are empty, and it reports each request that would change
// something to the transcript.
//
// A real agent needs time to write a mirror, which is a local file with the entries of a raft table, and to fill a fallback copy, which is a
// raft table that answers while a database is down. The fake agent reports both as done at once, so that no test waits.

import (
	"bytes"
	"encoding/json"
	"regexp"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/postfix/cfedit"
)

type fakeAgent struct {
	files      relayFiles
	raftTables []string
	faults     faults
	transcript *transcript
}

// reply answers a request, and records it unless it only reads.
func (a *fakeAgent) reply(request string, body []byte) any {
	isForEntries := strings.HasSuffix(request, "/entries")
	switch {
	case request == "GET status":
		return a.status()
	case request == "GET configuration":
		return a.configuration()
	case request == "GET sources":
		// The first state must cause a note about a database limit, and the second a drop of an unused fallback copy.
		return []api.SourceState{
			{Table: "routes", AccountAdvice: "raise max_user_connections"},
			{Table: "orphan", Source: "fallback:mysql:/gone.cf", Vanished: true},
		}
	case request == "GET snapshot":
		var noTables bytes.Buffer
		fsm.WriteSnapshot(&noTables, fsm.New(fsm.Options{}).State(), fsm.SnapshotHeader{}) // A bytes.Buffer does not fail.
		return noTables.Bytes()
	case isForEntries && strings.HasPrefix(request, "GET"):
		var noEntries bytes.Buffer
		fsm.WriteChanges(&noEntries, slices.Values([]fsm.Change{})) // A bytes.Buffer does not fail.
		return noEntries.Bytes()
	case isForEntries:
		var keys []json.RawMessage
		if err := json.Unmarshal(body, &keys); err != nil {
			a.files.t.Errorf("%s: %v", request, err)
		}
		return make([]api.Value, len(keys)) // No key is found.
	case request == "POST commands":
		a.noteCommand(body)
	case request == "POST adopted":
		files := readAtField.ReplaceAllString(strings.TrimSpace(string(body)), `"read_at":"TIME"`)
		a.transcript.note("    agent: check, and track the files " + files)
	case !strings.HasPrefix(request, "GET"):
		a.transcript.note("    agent: " + request)
	}
	return struct{}{}
}

// readAtField matches the time in the record of a file, which differs in each run.
var readAtField = regexp.MustCompile(`"read_at":"[^"]*"`)

// noteCommand records a write to the cluster. The only expected write drops a table.
func (a *fakeAgent) noteCommand(body []byte) {
	command, err := fsm.DecodeCommand(body)
	drop, isDrop := command.Body.(*fsm.Drop)
	if !isDrop {
		a.files.t.Errorf("got the command %+v, %v", command, err)
		return
	}
	a.transcript.note("    agent: drop the table " + drop.Table)
}

// configuration returns the agent's paths, and the fallback copies that it cannot fill.
func (a *fakeAgent) configuration() api.AgentConfiguration {
	paths := a.files.agentPaths()
	configuration := api.AgentConfiguration{DataDir: paths.DataDir, File: paths.ConfigFile, AdoptFile: paths.AdoptFile, HasFallbacks: true}
	if a.faults.cannotFillFallback {
		configuration.UnusableSources = map[string]string{}
		for _, state := range a.status().Fallbacks {
			configuration.UnusableSources[state.Copy] = "permission denied"
		}
	}
	return configuration
}

// status reads the agent's settings, and reports each mirror in them as written, and each fallback copy as filled.
func (a *fakeAgent) status() api.Status {
	var status api.Status
	status.Name = "mx1"
	status.Leader = "mx1"
	status.Ready = true
	status.Postfix = []api.PostfixState{{ConfigDir: a.files.dir, Attached: !a.faults.isFrontEndDetached}}
	for _, name := range a.raftTables {
		status.Tables = append(status.Tables, fsm.TableInfo{Name: name, Type: dict.TypeHash})
	}
	settings := cfedit.ParseMain(a.files.read(agentSettingsFile))
	for _, mirror := range settings.Members("mirror") {
		table, target, _ := strings.Cut(strings.TrimPrefix(mirror, dict.TypeAliases+":"), "=")
		status.Mirrors = append(status.Mirrors, api.MirrorState{Table: table, Target: target, Current: true})
	}
	for _, source := range settings.Members("source") {
		if raftTable, table, isFallback := strings.Cut(source, "=fallback:"); isFallback {
			status.Fallbacks = append(status.Fallbacks, api.FallbackState{Table: table, Copy: raftTable, Ready: true})
		}
	}
	return status
}
