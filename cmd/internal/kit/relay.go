package kit

// This file has the one fixture for a mail relay. A test brings its own main.cf, master.cf and tables, and the fixture does the rest:
//
//	relay := kit.NewRelay(kit.NewPostfix(t))
//	relay.Write("main.cf", relay.BaseSettings()+settings)
//	relay.Write("master.cf", relay.SMTP+" inet n - n - - smtpd\n"+services)
//	relay.Start()
//
//	relay.Attach(agent)
//	agent.Start()
//	agent.AwaitReady(1)
//	relay.Adopt()
//
//	fates, err := relay.Deliver("ann@example.com")

import (
	"bufio"
	"os/exec"
	"slices"
	"strings"

	"postraft/dict/base/testkit"
)

// A Relay is a Postfix instance that receives mail, and the agent beside it.
type Relay struct {
	*Postfix
	SMTP  string // the host and port to which the methods send mail; master.cf must have an smtpd(8) there
	Agent *Agent // nil for plain Postfix
}

// NewRelay returns a relay with a free port for SMTP, and without an agent.
func NewRelay(postfix *Postfix) *Relay {
	postfix.t.Helper()
	return &Relay{Postfix: postfix, SMTP: testkit.FreePort(postfix.t)}
}

// Attach makes an agent the relay's own. The agent reads the relay's main.cf and master.cf from its next start on.
func (r *Relay) Attach(agent *Agent) {
	r.Agent = agent
	agent.Args = append(agent.Args, "--postfix-config", r.Config())
}

// ApplyArgs returns the arguments of "postraft adopt --apply" for this relay, with additional flags. Without --yes, that command asks for
// confirmation. A --config-dir among the flags selects another Postfix instance.
func (r *Relay) ApplyArgs(flags ...string) []string {
	return slices.Concat([]string{"adopt", "--apply", "--config-dir", r.Config()}, flags)
}

// Adopt migrates the relay to its agent, and returns the output of the command. With the flag --leave, it reverts the migration. A failure
// ends the test.
func (r *Relay) Adopt(flags ...string) string {
	r.t.Helper()
	output, code := r.TryAdopt(flags...)
	if code != 0 {
		r.t.Fatalf("adopt %s on %s: exit code %d\n%s", strings.Join(flags, " "), r.Agent.Name, code, output)
	}
	return output
}

// TryAdopt is like Adopt, for a run that may fail.
func (r *Relay) TryAdopt(flags ...string) (output string, code int) {
	r.t.Helper()
	return r.Agent.Command("", append(r.ApplyArgs(flags...), "--yes")...)
}

// KillAdopt starts a migration, and kills it when it announces a stage. The first stage has the number 1. The result is false if the run
// has ended before that stage.
func (r *Relay) KillAdopt(stage int, flags ...string) (wasKilled bool) {
	r.t.Helper()
	args := append(r.ApplyArgs(flags...), "--yes", "--run-dir", r.Agent.Path("run"))
	cmd := exec.CommandContext(r.t.Context(), r.Agent.Program, args...)
	cmd.Stderr = r.t.Output()
	stdout, err := cmd.StdoutPipe()
	Must(r.t, err)
	Must(r.t, cmd.Start())
	defer cmd.Wait()         // The error reports the signal, or a failure that the next run must cope with.
	defer cmd.Process.Kill() // It fails only if the run has ended.

	announced := 0
	lines := bufio.NewScanner(stdout)
	for announced < stage && lines.Scan() {
		if strings.HasPrefix(lines.Text(), "Next: ") {
			announced++
		}
	}
	return announced == stage
}
