package apply

// A recorder sets up a test relay, and records what a migration or a revert does to it. The files and postconf(1) are real. The rest is
// faked, so that a run is quick, and the same on every machine:
//
//	fakePostfix   plays the running Postfix and postmap(1)       fakepostfix_linux_test.go
//	fakeAgent     plays the agent, with empty raft tables        fakeagent_linux_test.go
//	transcript    lists their events, and the changes of files   transcript_linux_test.go
//
// A site describes the configuration with which the relay starts. The front end is postraft's replacement for proxymap(8).

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"postraft/ops/adopt/internal/adopttest"
	"postraft/ops/adopt/internal/diff"
	"postraft/ops/adopt/internal/rollout"
	"postraft/ops/adopt/migration"
	"postraft/ops/client"
	"postraft/ops/opstest/hosttest"
	"postraft/ops/postfix/cfedit"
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
	cannotFillFallback bool // the agent cannot read the settings with which it would copy an SQL table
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

// A recorder is a test relay whose fakes write to one transcript.
type recorder struct {
	files      relayFiles
	postfix    *fakePostfix
	agent      *fakeAgent
	transcript *transcript
}

// newRecorder writes the files of a site, and starts the fake Postfix. scriptPath is the result of installFakePostfixScript.
func newRecorder(t *testing.T, scriptPath string, site adopttest.Site, faults faults) *recorder {
	files := relayFiles{t: t, dir: hosttest.ShortDir(t)}
	files.writeSite(site)
	events := &transcript{files: files}
	postfix := &fakePostfix{files: files, faults: faults, transcript: events}
	postfix.start(scriptPath)
	return &recorder{
		files:      files,
		postfix:    postfix,
		agent:      &fakeAgent{files: files, raftTables: site.RaftTables, faults: faults, transcript: events},
		transcript: events,
	}
}

// openRelay is like Open, but connects the relay to the fakes.
func (r *recorder) openRelay() *Relay {
	config := Config{
		Steps:   diff.StepsConfig{ConfigDir: r.files.dir, RunDir: r.files.dir, Approved: adopttest.ApproveAll},
		Agent:   adopttest.ScriptedAgentWithBodies(r.files.t, r.agent.reply),
		OnStage: func(name string) { r.transcript.note("STAGE " + name) },
	}
	if r.agent.faults.isAgentDown {
		config.Agent = client.New(r.files.path("no-agent"), time.Millisecond) // The client waits this long for the agent to start.
	}
	host, err := Observe(r.files.t.Context(), config)
	adopttest.Must(r.files.t, err)
	host.Settings.Types = []string{"hash", "lmdb"}
	host.Settings.Parameter("default_database_type").Default = "hash"
	host.Settings.Parameter("config_directory").Default = r.files.dir // The mirrors of any other instance get a suffix.
	return &Relay{
		Host:    host,
		config:  config,
		postfix: r.postfix.runCommand,
		master:  rollout.Master{ConfigDir: r.files.dir, QueueDir: r.files.dir},
		disk:    rollout.NewDisk(host.Files),
	}
}

// relayFiles is the temporary directory that contains all files of Postfix and the agent. Its methods take relative paths.
type relayFiles struct {
	t   *testing.T
	dir string
}

func (f relayFiles) path(name string) string {
	return filepath.Join(f.dir, name)
}

// write writes a file, with the directory in place of each DIR in the text.
func (f relayFiles) write(name, text string) {
	adopttest.Must(f.t, os.MkdirAll(filepath.Dir(f.path(name)), 0o755))
	hosttest.WriteOldFile(f.t, f.path(name), strings.ReplaceAll(text, "DIR", f.dir), 0o644)
}

func (f relayFiles) read(name string) []byte {
	text, _ := os.ReadFile(f.path(name)) // A missing file counts as empty.
	return text
}

func (f relayFiles) agentPaths() migration.AgentPaths {
	return migration.AgentPaths{
		RunDir:     f.dir,
		DataDir:    f.path("data"),
		ConfigFile: f.path("postraft.cf"),
		AdoptFile:  f.path(agentSettingsFile),
	}
}

// writeSite writes the files of the site. Its smtpd(8) is chrooted, so that the test of the jail is recorded too.
func (f relayFiles) writeSite(site adopttest.Site) {
	adopttest.WriteSiteFiles(f.t, f.dir)
	for _, program := range []string{"proxymap", "postraft_proxymap"} {
		hosttest.WriteOldFile(f.t, f.path(program), "An empty program would count as broken.", 0o755)
	}
	mainCF := cfedit.ParseMain([]byte(commonMainCF))
	for name, value := range postcmd.ParsePostconf(site.MainCF) {
		mainCF.Set(name, value)
	}
	f.write("main.cf", string(mainCF.Bytes()))
	f.write("master.cf", site.MasterCF+"submission inet n - y - - smtpd -o relocated_maps=\n")
	if site.Record.State != migration.Migrated {
		return
	}
	f.writeMigration(site)
}

// writeMigration writes the files that an earlier migration of the site has left.
func (f relayFiles) writeMigration(site adopttest.Site) {
	record := site.Record
	record.Agent = f.agentPaths()
	f.write(migration.RecordFile, string(record.Bytes()))
	f.write(agentSettingsFile, settingsHeader+site.AgentSettings)
	f.write("routes.cf.postraft", string(f.read("routes.cf"))+"dump_query = SELECT k, v FROM t\n")
	f.write("moved.cf.postraft-fallback", string(f.read("moved.cf")))
	for _, mirror := range []string{"aliases", "aliases.db", "nets", "nets.stamp.db"} {
		f.write("data-mirrors/"+mirror, "")
	}
}
