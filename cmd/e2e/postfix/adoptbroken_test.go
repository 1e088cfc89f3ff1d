package postfix

import (
	"net"
	"os"
	"strings"
	"testing"

	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
)

// These tests run "adopt" on a relay whose master.cf was edited after its migration. TestConnection_BrokenLinks has further edits.

// restartWithClient loads the configuration, and makes Postfix start an smtpd(8), which hangs if the service proxymap is broken.
func (r *relay) restartWithClient() {
	r.t.Helper()
	r.loadEdits()
	conn, err := net.Dial("tcp", r.SMTP)
	kit.Must(r.t, err)
	conn.Close()
}

// wantWayBack reverts the migration of a newMigratedRelay. Postfix must then work without the agent, and know the latest alias.
func (r *relay) wantWayBack(wantOutput ...string) {
	r.t.Helper()
	r.Agent.Must("", "put", "virtual", "new@alias.test", existingRecipient)
	r.apply("", "--leave --yes", 0, wantOutput...)
	r.Agent.Kill()
	for _, trace := range []string{"raft:", "--passthrough", "postraft_"} {
		if files := r.files(); strings.Contains(files, trace) {
			r.t.Fatalf("%q is left in:\n%s", trace, files)
		}
	}

	r.wantRcpt("a@sender.test", "new@alias.test", "250")
	r.wantRcpt("a@sender.test", "unknown@alias.test", "550")
	r.wantRcpt("a@sender.test", "root@local.test", "250") // This lookup needs proxymap(8).
}

// TestAdoptLeave_MistypedFrontEnd ensures that the way back ends the outage, and that the daemons which were hanging do not fail.
func TestAdoptLeave_MistypedFrontEnd(t *testing.T) {
	t.Parallel()
	r := newMigratedRelay(t)
	r.edit("master.cf", "--standby", "--stand-by")
	r.restartWithClient()
	r.AwaitLog("throttling")
	r.wantWayBack("service_throttle_time")
	r.quiet("smtpd: bad command startup", "to approve this table")
}

// TestAdoptLeave_OtherDamage ensures that the way back needs neither the program of the front end nor its passthrough service.
func TestAdoptLeave_OtherDamage(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	const program = "sbin/postraft_proxymap"
	for name, damage := range map[string]func(*relay){
		"deleted program":    func(r *relay) { kit.Must(r.t, os.Remove(r.Path(program))) },
		"mistyped program":   func(r *relay) { r.edit("master.cf", "postraft_proxymap", "postraft_proxy") },
		"no lines":           func(r *relay) { r.edit("master.cf", `^proxy.*`, "") },
		"broken passthrough": func(r *relay) { r.setOption("proxymap-local/unix/max_idle=99s") },
		"failing program": func(r *relay) {
			kit.Must(r.t, os.Remove(r.Path(program)))
			kit.CopyProgram(r.t, "/bin/false", r.Path(program))
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newMigratedRelay(t)
			damage(r)
			r.restartWithClient()
			r.wantWayBack()
		})
	}
}

// TestAdoptLeave_WithoutPassthrough ensures that the way back defers no mail on a relay that works without a passthrough service.
func TestAdoptLeave_WithoutPassthrough(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	r := newMigratedRelay(t)
	r.edit("main.cf", `\z`, "local_recipient_maps =\n")
	r.edit("master.cf", ` --passthrough \S+`, "")
	r.edit("master.cf", `^proxy\w+-local .*`, "")
	r.loadEdits()

	finish := r.session()
	stop := r.flow("info@alias.test")
	r.apply("", "--leave --yes --wait 100ms", 75, "keep the agent running")
	finish("info@alias.test")
	r.apply("", "--leave --yes", 0)
	stop()
	if files := r.files(); strings.Contains(files, "proxymap-local") {
		t.Errorf("the passthrough service is left in:\n%s", files)
	}
}

// TestAdoptApply_Throttled ensures that both directions outlast the time for which master(8) throttles a service. The default of a minute
// is shortened, but stays well above the five seconds that adopt allows any service.
func TestAdoptApply_Throttled(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	for _, flags := range []string{"--yes", "--leave --yes"} {
		t.Run(flags, func(t *testing.T) {
			t.Parallel()
			r := newMigratedRelay(t)
			r.edit("main.cf", `^service_throttle_time.*`, "service_throttle_time = 20s")
			r.edit("master.cf", "--standby", "--stand-by")
			r.restartWithClient()
			r.AwaitLog("throttling")
			r.apply("", flags, 0, "service_throttle_time")
			r.wantRcpt("a@sender.test", existingRecipient, "250")
		})
	}
}

func (r *relay) setOption(option string) {
	r.t.Helper()
	r.shell("postconf -c " + r.Config() + " -P " + option)
}

// TestAdoptApply_PostconfOption ensures that the front end works with the options of "postconf -P", and that "adopt" repairs the line of
// the stock program, which does not.
func TestAdoptApply_PostconfOption(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	r := newMigratedRelay(t)
	r.setOption("proxymap/unix/syslog_name=maps")
	r.setOption("proxymap/unix/ipc_timeout=99s")
	r.loadEdits()
	r.wantRcpt("a@sender.test", existingRecipient, "250")
	r.awaitCommand("status --check", 0)
	r.apply("", "--yes", 0, "nothing to change")

	r.setOption("proxymap-local/unix/max_idle=99s")
	r.restartWithClient()
	r.awaitCommand("status --check", 1, "between -n and its value", "a restart of Postfix ends this wait")
	r.apply("", "--yes", 0)
	wantAll(t, r.files(), "-o syslog_name=maps", "proxymap -o max_idle=99s -n proxymap")
	r.wantRcpt("a@sender.test", "root@local.test", "250")
}
