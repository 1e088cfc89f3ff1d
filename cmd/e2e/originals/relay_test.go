package originals

// This file has a relay whose main.cf names the tables of many histories, so that one run of "postraft adopt" advances all of them. Postfix
// is not started, because the rules concern only files and raft tables. The agent is not root, as on a real relay.

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
	"postraft/ops/api"
	"postraft/ops/client"
)

const masterCF = `smtp       inet n - n - - smtpd
cleanup    unix n - n - 0 cleanup
rewrite    unix - - n - - trivial-rewrite
proxymap   unix - - n - - proxymap
proxywrite unix - - n - 1 proxymap
smtp       unix - - n - - smtp
local      unix - n n - - local
`

// A relay is a kit.Relay with a model of its tables.
type relay struct {
	*kit.Relay
	t     *testing.T
	admin *client.Client

	tables []*relayTable // the model of each table in main.cf
}

// newRelay returns a relay without tables, whose agent has not been started.
func newRelay(t *testing.T, agent *kit.Agent) *relay {
	postfix := kit.NewPostfixIn(t, kit.MemoryDir(t), kit.Program(t, "postraft-proxymap"))
	r := &relay{
		Relay: kit.NewRelay(postfix),
		t:     t,
		admin: agent.Admin(testkit.LongPatience),
	}
	r.Mkdir("tables", "root", 0o755)
	r.Mkdir("tables/hidden", "root", 0o700)
	kit.WriteSettled(t, r.Path("tables/main.cf"), r.BaseSettings())
	kit.WriteSettled(t, r.Path("postraft.cf"), "log_level = info\n")
	agent.Args = append(agent.Args, "--config", r.Path("postraft.cf"))
	r.Attach(agent)
	agent.RunAs("nobody")
	return r
}

// configure writes main.cf and master.cf. The table in header_checks belongs to no history. It gets a mirror, which a copied instance shares.
func (r *relay) configure() {
	values := entries{"header_checks": "regexp:" + r.Write("header_checks", "/^Subject: lottery/ REJECT\n")}
	for _, rt := range r.tables {
		if rt.parameter == "smtpd_client_restrictions" {
			values[rt.parameter] += " check_client_access"
		}
		values[rt.parameter] += " " + rt.name()
	}
	values["alias_database"] = values["alias_maps"]

	mainCF := r.BaseSettings() + "myhostname = relay.test\nsmtp_sasl_auth_enable = yes\n"
	for _, parameter := range values.sortedKeys() {
		mainCF += parameter + " = " + strings.TrimSpace(values[parameter]) + "\n"
	}
	r.Write("main.cf", mainCF)
	r.Write("master.cf", masterCF)
}

// refusedEdit matches the error with which adopt refuses an unsafe edit, for example one that replaces the only key of a table.
var refusedEdit = regexp.MustCompile(`the edit of (\S+) was not carried over: .* refused: .* rename the file`)

// adoptAsAdvised is like Adopt. If the run refuses an edit, however, it follows the advice to rename the file, and repeats the run.
// Any other failure ends the test.
func (r *relay) adoptAsAdvised(flags ...string) string {
	r.t.Helper()
	output, code := r.TryAdopt(flags...)
	if code == 0 {
		return output
	}
	refusal := refusedEdit.FindStringSubmatch(output)
	for _, rt := range r.tables {
		if refusal != nil && rt.sourcePath() == refusal[1] {
			rt.discardSource()
			return output + r.adoptAsAdvised(flags...)
		}
	}
	r.t.Fatalf("adopt %s on %s: exit code %d\n%s", strings.Join(flags, " "), r.Agent.Name, code, output)
	return ""
}

// migrate migrates all tables. --only is needed for the private ones, and --force for a database without a text.
func (r *relay) migrate(flags ...string) {
	flags = append(flags, "--force", "--only", "header_checks")
	for _, rt := range r.tables {
		flags = append(flags, "--only", rt.name())
	}
	r.adoptAsAdvised(flags...)
	r.backdateMainCF()
}

// backdateMainCF writes main.cf again, with an earlier modification time. Postfix's commands sleep if the file has only just been changed.
func (r *relay) backdateMainCF() {
	r.Write("main.cf", r.Read("main.cf"))
}

// raftTable returns the entries of a raft table. The lines of a cidr table are split into networks and results.
func (r *relay) raftTable(h *history) entries {
	r.t.Helper()
	found := entries{}
	kit.Must(r.t, r.admin.Entries(r.t.Context(), h.table, nil, func(key, value []byte) error {
		if !h.hasRules {
			found[string(key)] = string(value)
		} else if words := strings.Fields(string(value)); len(words) > 1 && words[0] != "#" {
			found[words[0]] = strings.Join(words[1:], " ")
		}
		return nil
	}))
	return found
}

// fileWarnings makes the agent examine the original files now, and returns its warnings about those of this relay, by raft table.
func (r *relay) fileWarnings() map[string]string {
	r.t.Helper()
	_, err := r.admin.RecordAdoptedFiles(r.t.Context(), []api.AdoptedFile{}) // The agent checks after each such request.
	kit.Must(r.t, err)
	status, err := r.Agent.Status()
	kit.Must(r.t, err)
	warnings := map[string]string{}
	for _, warning := range status.Warnings {
		for _, rt := range r.tables {
			if strings.Contains(warning, "adopted file "+rt.sourcePath()+" ") {
				warnings[rt.table] = warning
			}
		}
	}
	return warnings
}

// copyInstance makes a second Postfix instance from a copy of the configuration directory, and returns the new directory.
func (r *relay) copyInstance() string {
	dir := r.Path("etc-copy")
	kit.Must(r.t, os.CopyFS(dir, os.DirFS(r.Config())))
	for _, name := range []string{"q-copy", "q-copy/pid", "q-copy/private"} {
		r.Mkdir(name, "root", 0o755)
	}
	r.Mkdir("d-copy", "postfix", 0o700)

	// The copy needs its own queue_directory ("q") and data_directory ("d").
	copied := kit.ReadText(r.t, filepath.Join(dir, "main.cf"))
	for _, name := range []string{"q", "d"} {
		copied = strings.Replace(copied, r.Path(name)+"\n", r.Path(name+"-copy")+"\n", 1)
	}
	kit.WriteSettled(r.t, filepath.Join(dir, "main.cf"), copied)
	kit.WriteSettled(r.t, filepath.Join(dir, "master.cf"), kit.ReadText(r.t, filepath.Join(dir, "master.cf")))
	r.Write("main.cf", r.Read("main.cf")+"multi_instance_directories = "+dir+"\n")
	return dir
}
