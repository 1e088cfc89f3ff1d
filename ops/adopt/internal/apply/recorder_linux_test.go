package apply

// A recorder plays the surroundings of a relay, and writes down what a migration does to them. The files and postconf(1) are real. The
// agent, postmap(1) and the running Postfix are scripted, so that a run is quick, and the same on every machine. All tables are empty.

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"postraft/dict"
	"postraft/dict/pattern"
	"postraft/fsm"
	"postraft/ops/adopt/internal/adopttest"
	"postraft/ops/adopt/internal/diff"
	"postraft/ops/adopt/internal/rollout"
	"postraft/ops/api"
	"postraft/ops/client"
	"postraft/ops/internal/feature/adopted"
	"postraft/ops/internal/opstest"
	"postraft/ops/internal/postfix/cfedit"
	"postraft/proxy/postcmd"
)

// faults describes what is wrong with a relay. The zero value is a healthy relay whose Postfix is running.
type faults struct {
	isPostfixStopped   bool
	failingReload      int  // the number of the "postfix reload" that fails, counted from 1
	hasLongSession     bool // a process of Postfix never exits
	isFrontEndDamaged  bool // proxymap lookups fail for as long as master.cf has the front end
	isFrontEndDetached bool // the agent reports that the front end is not connected
	isAgentDown        bool
	cannotFillCopy     bool // the agent cannot read its file for the fallback copy
}

// commonMainCF makes the sites independent of the defaults of the installed Postfix. A site's own lines replace these.
const commonMainCF = `compatibility_level = 3.6
myhostname = mx.test
daemon_directory = DIR
queue_directory = DIR
default_database_type = hash
alias_database =
proxy_read_maps = $virtual_alias_maps $alias_maps
proxy_write_maps =
service_throttle_time = 1s
`

// standInScript replaces postfix(1) and trivial-rewrite(8). It passes each call to the recorder of its instance, and runs the reply.
const standInScript = `#!/bin/sh
case $0 in
*/postfix) dir=$2 call="postfix $3" ;;
*) dir=$MAIL_CONFIG call="a test lookup by trivial-rewrite" ;;
esac
echo "$call" >"$dir/calls"
read -r reply <"$dir/replies"
eval "$reply"
`

// installStandIn puts standInScript into the PATH as postfix(1), and returns its path.
func installStandIn(t *testing.T) string {
	if os.Geteuid() != 0 {
		t.Skip("needs root")
	}
	adopttest.NewPostfix(t) // This skips the test if Postfix is not installed.
	dir := t.TempDir()
	path := filepath.Join(dir, "postfix")
	adopttest.Must(t, os.WriteFile(path, []byte(standInScript), 0o755))
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
	return path
}

type recorder struct {
	t      *testing.T
	dir    string
	site   adopttest.Site
	faults faults

	mu      sync.Mutex // guards the fields below
	lines   []string
	files   map[string]string // as they were at the last event, by their paths below dir
	reloads int
}

func newRecorder(t *testing.T, standIn string, site adopttest.Site, faults faults) *recorder {
	r := &recorder{t: t, dir: opstest.ShortDir(t), site: site, faults: faults}
	r.writeSite()
	adopttest.Must(t, os.Symlink(standIn, r.path("trivial-rewrite")))
	if !faults.isPostfixStopped {
		r.write("pid/master.pid", r.startMaster())
	}
	r.serveStandIn()
	return r
}

func (r *recorder) path(name string) string {
	return filepath.Join(r.dir, name)
}

func (r *recorder) write(name, text string) {
	adopttest.Must(r.t, os.MkdirAll(filepath.Dir(r.path(name)), 0o755))
	opstest.WriteOldFile(r.t, r.path(name), strings.ReplaceAll(text, "DIR", r.dir), 0o644)
}

func (r *recorder) read(name string) []byte {
	text, _ := os.ReadFile(r.path(name)) // A missing file counts as empty.
	return text
}

func (r *recorder) agentPaths() adopted.AgentPaths {
	return adopted.AgentPaths{
		RunDir:     r.dir,
		DataDir:    r.path("data"),
		ConfigFile: r.path("postraft.cf"),
		AdoptFile:  r.path(agentSettingsFile),
	}
}

// writeSite writes the files of the site. Its smtpd(8) is chrooted, so that the test of the jail is recorded too.
func (r *recorder) writeSite() {
	adopttest.WriteSiteFiles(r.t, r.dir)
	for _, program := range []string{"proxymap", "postraft_proxymap"} {
		opstest.WriteOldFile(r.t, r.path(program), "An empty program would count as broken.", 0o755)
	}
	mainCF := cfedit.ParseMain([]byte(commonMainCF))
	for name, value := range postcmd.ParsePostconf(r.site.MainCF) {
		mainCF.Set(name, value)
	}
	r.write("main.cf", string(mainCF.Bytes()))
	r.write("master.cf", r.site.MasterCF+"submission inet n - y - - smtpd -o relocated_maps=\n")
	if r.site.Record.State != adopted.Migrated {
		return
	}
	record := r.site.Record
	record.Agent = r.agentPaths()
	r.write(adopted.RecordFile, string(record.Bytes()))
	r.write(agentSettingsFile, settingsHeader+r.site.AgentSettings)
	r.write("routes.cf.postraft", string(r.read("routes.cf"))+"dump_query = SELECT k, v FROM t\n")
	r.write("moved.cf.postraft-fallback", string(r.read("moved.cf")))
	for _, mirror := range []string{"aliases", "aliases.db", "nets", "nets.stamp.db"} {
		r.write("data-mirrors/"+mirror, "")
	}
}

// startMaster returns the process ID for master.pid. Only with a long session does that process exist, and have a child.
func (r *recorder) startMaster() string {
	if !r.faults.hasLongSession {
		return "-1"
	}
	session := exec.Command("cat")
	input, err := session.StdinPipe()
	adopttest.Must(r.t, err)
	adopttest.Must(r.t, session.Start())
	r.t.Cleanup(func() {
		input.Close()
		session.Wait()
	})
	return fmt.Sprint(os.Getpid())
}

// serveStandIn answers the calls of standInScript until the test ends.
func (r *recorder) serveStandIn() {
	calls := r.openFIFO("calls")
	replies := r.openFIFO("replies")
	var serving sync.WaitGroup
	serving.Go(func() {
		for lines := bufio.NewScanner(calls); lines.Scan(); {
			fmt.Fprintln(replies, r.replyAsPostfix(lines.Text()))
		}
	})
	r.t.Cleanup(func() {
		calls.Close()
		serving.Wait()
		replies.Close()
	})
}

func (r *recorder) openFIFO(name string) *os.File {
	adopttest.Must(r.t, syscall.Mkfifo(r.path(name), 0o600))
	fifo, err := os.OpenFile(r.path(name), os.O_RDWR, 0)
	adopttest.Must(r.t, err)
	return fifo
}

// replyAsPostfix returns the shell command with which standInScript answers a call.
func (r *recorder) replyAsPostfix(call string) string {
	r.note("    " + call)
	r.mu.Lock()
	defer r.mu.Unlock()
	if call != "postfix reload" {
		return `printf 'flags\000%d\000\000' 0`
	}
	r.reloads++
	if r.reloads == r.faults.failingReload {
		return "echo 'postfix: fatal: out of memory' >&2; exit 1"
	}
	return "exit 0"
}

// runCommand is a postcmd.Postfix whose postmap(1) finds a key only in probeTable.
func (r *recorder) runCommand(ctx context.Context, command string, stdin io.Reader, args ...string) ([]byte, string, error) {
	if command != "postmap" {
		return postcmd.Commands(r.dir)(ctx, command, stdin, args...)
	}
	table := args[len(args)-1]
	r.note("    lookups in " + table)
	if r.faults.isFrontEndDamaged && bytes.Contains(r.read("master.cf"), []byte("postraft_proxymap")) {
		return nil, "postmap: fatal: query error\n", errors.New("exit status 1")
	}
	if table == probeTable {
		return []byte(probeKey + "\tpostraft\n"), "", nil
	}
	return nil, "", nil
}

// replyAsAgent answers a request, and records it unless it only reads.
func (r *recorder) replyAsAgent(request string, body []byte) any {
	isForEntries := strings.HasSuffix(request, "/entries")
	switch {
	case request == "GET status":
		return r.status()
	case request == "GET configuration":
		return r.configuration()
	case request == "GET sources":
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
			r.t.Errorf("%s: %v", request, err)
		}
		return make([]api.Value, len(keys))
	case request == "POST commands":
		command, err := fsm.DecodeCommand(body)
		if drop, isDrop := command.Body.(*fsm.Drop); isDrop {
			r.note("    agent: drop the table " + drop.Table)
		} else {
			r.t.Errorf("got the command %+v, %v", command, err)
		}
	case request == "POST adopted":
		r.note("    agent: check, and track the files " + strings.TrimSpace(string(body)))
	case !strings.HasPrefix(request, "GET"):
		r.note("    agent: " + request)
	}
	return struct{}{}
}

func (r *recorder) configuration() api.AgentConfiguration {
	paths := r.agentPaths()
	configuration := api.AgentConfiguration{DataDir: paths.DataDir, File: paths.ConfigFile, AdoptFile: paths.AdoptFile, HasFallbacks: true}
	if r.faults.cannotFillCopy {
		configuration.UnusableSources = map[string]string{}
		for _, state := range r.status().Fallbacks {
			configuration.UnusableSources[state.Copy] = "permission denied"
		}
	}
	return configuration
}

// status returns that of an agent which has written all mirrors, and filled all fallback copies, that its settings name.
func (r *recorder) status() api.Status {
	var status api.Status
	status.Name = "mx1"
	status.Leader = "mx1"
	status.Ready = true
	status.Postfix = []api.PostfixState{{ConfigDir: r.dir, Attached: !r.faults.isFrontEndDetached}}
	for _, name := range r.site.RaftTables {
		status.Tables = append(status.Tables, fsm.TableInfo{Name: name, Type: dict.TypeHash})
	}
	settings := cfedit.ParseMain(r.read(agentSettingsFile))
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

// openRelay is like Open, but connects the relay to the recorder.
func (r *recorder) openRelay() *Relay {
	config := Config{
		Steps:   diff.StepsConfig{ConfigDir: r.dir, RunDir: r.dir, Approved: adopttest.ApproveAll},
		Agent:   adopttest.ScriptedAgentWithBodies(r.t, r.replyAsAgent),
		OnStage: func(name string) { r.note("STAGE " + name) },
	}
	if r.faults.isAgentDown {
		config.Agent = client.New(r.path("no-agent"), time.Millisecond) // The client waits this long for the agent to start.
	}
	host, err := Observe(r.t.Context(), config)
	adopttest.Must(r.t, err)
	host.Settings.Types = []string{"hash", "lmdb"}
	host.Settings.Parameter("default_database_type").Default = "hash"
	host.Settings.Parameter("config_directory").Default = r.dir // The mirrors of any other instance get a suffix.
	return &Relay{
		Host:    host,
		config:  config,
		postfix: r.runCommand,
		master:  rollout.Master{ConfigDir: r.dir, QueueDir: r.dir},
		disk:    rollout.NewDisk(host.Files),
	}
}

// start forgets all that has happened so far.
func (r *recorder) start() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.lines = nil
	r.files = r.readFiles()
}

// note records the changes of files since the last event, and then an event. Repeated lookups count once, because the number of attempts
// depends on the speed of the machine.
func (r *recorder) note(event string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	files := r.readFiles()
	r.lines = append(r.lines, describeChanges(r.files, files)...)
	r.files = files
	isRepeated := len(r.lines) > 0 && r.lines[len(r.lines)-1] == event
	if !isRepeated || !strings.Contains(event, "lookups in") {
		r.lines = append(r.lines, event)
	}
}

// finish returns the recording, with the result of the run at its end.
func (r *recorder) finish(outcome *Outcome, err error) string {
	_, isUnfillable := errors.AsType[*UnfillableError](err)
	switch {
	case isUnfillable:
		r.note(fmt.Sprintf("UNFILLABLE %v", err))
	case err != nil:
		r.note(fmt.Sprintf("ERROR (%s) %v", api.Classify(err).Kind, err))
	default:
		r.note(fmt.Sprintf("OUTCOME changed: %v, verified: %v", outcome.Changed, outcome.Verified))
		for _, line := range slices.Concat(outcome.Backups, outcome.Notes) {
			r.note("    " + line)
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	text := adopttest.WithoutDir(strings.Join(r.lines, "\n")+"\n", r.dir)
	text = regexp.MustCompile(`\.\d{8}T\d{6}Z`).ReplaceAllString(text, ".TIME")
	text = regexp.MustCompile(`version of the original: .*`).ReplaceAllString(text, "version of the original: VERSION")
	return regexp.MustCompile(`processes \[[0-9 ]+\]`).ReplaceAllString(text, "processes [PIDS]")
}

// readFiles returns the content of all regular files of the relay. A directory appears as an empty file whose name ends in a slash.
func (r *recorder) readFiles() map[string]string {
	files := map[string]string{}
	err := fs.WalkDir(os.DirFS(r.dir), ".", func(name string, entry fs.DirEntry, err error) error {
		if err == nil && entry.IsDir() {
			files[name+"/"] = ""
		} else if err == nil && entry.Type().IsRegular() {
			files[name] = string(r.read(name))
		}
		return err
	})
	if err != nil {
		r.t.Error(err)
	}
	return files
}

// describeChanges lists the files that differ, with their changed lines. It leaves out the lines of backups.
func describeChanges(before, after map[string]string) []string {
	all := maps.Clone(after)
	maps.Copy(all, before)
	var lines []string
	for _, name := range slices.Sorted(maps.Keys(all)) {
		oldText, existed := before[name]
		newText, exists := after[name]
		switch {
		case !exists:
			lines = append(lines, "    delete "+name)
		case !existed && isBackup(name):
			lines = append(lines, "    save "+name)
		case !existed || newText != oldText:
			lines = append(lines, "    write "+name)
			lines = append(lines, changedLines(oldText, newText)...)
		}
	}
	return lines
}

func isBackup(name string) bool {
	_, err := time.Parse(".20060102T150405Z", filepath.Ext(name))
	return err == nil
}

func changedLines(oldText, newText string) []string {
	var lines []string
	for _, change := range pattern.DiffLines(slices.Collect(strings.Lines(oldText)), slices.Collect(strings.Lines(newText))) {
		sign := "-"
		if change.Added {
			sign = "+"
		}
		lines = append(lines, strings.TrimRight("        "+sign+" "+change.Text, " \n"))
	}
	return lines
}
