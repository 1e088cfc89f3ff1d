package originals

// This file has a relay whose main.cf names the tables of many histories, so that one run of "postraft adopt" advances all of them. Postfix
// is not started, because the rules concern only files and raft tables. The agent is not root, as on a real relay.

import (
	"bufio"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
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

// A relay is a Postfix instance and its agent.
type relay struct {
	t       *testing.T
	postfix *kit.Postfix
	agent   *kit.Agent
	admin   *client.Client

	tables []*relayTable // the model of each table in main.cf
}

// newRelay returns a relay without tables, whose agent has not been started.
func newRelay(t *testing.T, agent *kit.Agent) *relay {
	r := &relay{
		t:       t,
		postfix: kit.NewPostfixIn(t, kit.MemoryDir(t), kit.Program(t, "postraft-proxymap")),
		agent:   agent,
		admin:   agent.Admin(testkit.LongPatience),
	}
	r.postfix.Mkdir("tables", "root", 0o755)
	r.postfix.Mkdir("tables/hidden", "root", 0o700)
	kit.WriteSettled(t, r.postfix.Path("tables/main.cf"), r.postfix.BaseSettings())
	kit.WriteSettled(t, r.postfix.Path("postraft.cf"), "log_level = info\n")
	agent.Args = append(agent.Args, "--config", r.postfix.Path("postraft.cf"), "--postfix-config", r.postfix.Config())
	agent.RunAs("nobody")
	return r
}

// configure writes main.cf and master.cf. The table in header_checks belongs to no history. It gets a mirror, which a copied instance shares.
func (r *relay) configure() {
	values := entries{"header_checks": "regexp:" + r.postfix.Write("header_checks", "/^Subject: lottery/ REJECT\n")}
	for _, rt := range r.tables {
		if rt.parameter == "smtpd_client_restrictions" {
			values[rt.parameter] += " check_client_access"
		}
		values[rt.parameter] += " " + rt.name()
	}
	values["alias_database"] = values["alias_maps"]

	mainCF := r.postfix.BaseSettings() + "myhostname = relay.test\nsmtp_sasl_auth_enable = yes\n"
	for _, parameter := range values.sortedKeys() {
		mainCF += parameter + " = " + strings.TrimSpace(values[parameter]) + "\n"
	}
	r.postfix.Write("main.cf", mainCF)
	r.postfix.Write("master.cf", masterCF)
}

// adoptArgs returns the arguments of an unattended "postraft adopt --apply". A later --config-dir replaces the first.
func (r *relay) adoptArgs(flags []string) []string {
	return slices.Concat([]string{"adopt", "--apply", "--yes", "--config-dir", r.postfix.Config(), "--run-dir", r.agent.Path("run")}, flags)
}

// refusedEdit matches the error with which adopt refuses an unsafe edit, for example one that replaces the only key of a table.
var refusedEdit = regexp.MustCompile(`the edit of (\S+) was not carried over: .* refused: .* rename the file`)

// adopt runs "postraft adopt --apply", and returns its output. If the run refuses an edit, adopt follows the advice to rename the file, and
// repeats the run. Any other failure ends the test.
func (r *relay) adopt(flags ...string) string {
	r.t.Helper()
	output, code := kit.Command(r.t, "", r.agent.Program, r.adoptArgs(flags)...)
	if code == 0 {
		return output
	}
	refusal := refusedEdit.FindStringSubmatch(output)
	for _, rt := range r.tables {
		if refusal != nil && rt.sourcePath() == refusal[1] {
			rt.discardSource()
			return output + r.adopt(flags...)
		}
	}
	r.t.Fatalf("adopt %s on %s: exit code %d\n%s", strings.Join(flags, " "), r.agent.Name, code, output)
	return ""
}

// killAdopt starts "postraft adopt --apply", and kills it after it has announced so many stages. A run with fewer stages ends by itself.
func (r *relay) killAdopt(stages int, flags ...string) {
	cmd := exec.CommandContext(r.t.Context(), r.agent.Program, r.adoptArgs(flags)...)
	stdout, err := cmd.StdoutPipe()
	kit.Must(r.t, err)
	kit.Must(r.t, cmd.Start())
	lines := bufio.NewScanner(stdout)
	for stages > 0 && lines.Scan() {
		if strings.HasPrefix(lines.Text(), "Next:") {
			stages--
		}
	}
	cmd.Process.Kill() // It fails only if the run has ended.
	cmd.Wait()         // The next run must cope with any outcome.
}

// migrate migrates all tables. --only is needed for the private ones, and --force for a database without a text.
func (r *relay) migrate(flags ...string) {
	flags = append(flags, "--force", "--only", "header_checks")
	for _, rt := range r.tables {
		flags = append(flags, "--only", rt.name())
	}
	r.adopt(flags...)
	r.backdateMainCF()
}

// backdateMainCF writes main.cf again, with an earlier modification time. Postfix's commands sleep if the file has only just been changed.
func (r *relay) backdateMainCF() {
	r.postfix.Write("main.cf", r.read(r.postfix.Path("etc/main.cf")))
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
	status, err := r.agent.Status()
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
	dir := r.postfix.Path("etc-copy")
	kit.Must(r.t, os.CopyFS(dir, os.DirFS(r.postfix.Config())))
	for _, name := range []string{"q-copy", "q-copy/pid", "q-copy/private"} {
		r.postfix.Mkdir(name, "root", 0o755)
	}
	r.postfix.Mkdir("d-copy", "postfix", 0o700)

	// The copy needs its own queue_directory ("q") and data_directory ("d").
	copied := r.read(filepath.Join(dir, "main.cf"))
	for _, name := range []string{"q", "d"} {
		copied = strings.Replace(copied, r.postfix.Path(name)+"\n", r.postfix.Path(name+"-copy")+"\n", 1)
	}
	kit.WriteSettled(r.t, filepath.Join(dir, "main.cf"), copied)
	kit.WriteSettled(r.t, filepath.Join(dir, "master.cf"), r.read(filepath.Join(dir, "master.cf")))
	r.postfix.Write("main.cf", r.read(r.postfix.Path("etc/main.cf"))+"multi_instance_directories = "+dir+"\n")
	return dir
}

func (r *relay) read(path string) string {
	r.t.Helper()
	text, err := os.ReadFile(path)
	kit.Must(r.t, err)
	return string(text)
}
