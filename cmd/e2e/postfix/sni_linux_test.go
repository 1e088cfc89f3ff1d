package postfix

import (
	"strings"
	"testing"
)

// TestCheck_PrivateSNITable ensures that an agent which may not read the certificates says so, and refers to a check that can.
func TestCheck_PrivateSNITable(t *testing.T) {
	t.Parallel()
	r := newRelay(t, map[string]string{"smtpd_tls_security_level": "may", "tls_server_sni_maps": "hash:$config_directory/sni"}, nil)
	r.runAgentAsNobody()
	r.shell("cd "+r.Config(), "mkdir live", "echo old >live/chain", `echo "mx.example.com $PWD/live/chain" >sni`,
		"postmap -c . -F hash:sni", "chmod 600 sni.db", "touch -d '2 hours ago' sni", "touch -d '1 hour ago' sni.db", "echo new >live/chain")

	// The agent sees that the certificate is newer until its directory is closed.
	for _, test := range []struct{ mode, kind string }{{mode: "755", kind: "stale-database"}, {mode: "700", kind: "unchecked"}} {
		r.shell("chmod " + test.mode + " " + r.File("live"))
		out, _ := r.Agent.Command("", "check")
		if !strings.Contains(out, `run "postraft check --offline" as root [`+test.kind+"]") {
			t.Errorf("with the mode %s, check says:\n%s", test.mode, out)
		}
	}
	if out, code := r.Agent.Command("", "check", "--offline", "--config-dir", r.Config()); code != 1 || !strings.Contains(out, "postmap -F") {
		t.Errorf("check --offline exits %d with:\n%s", code, out)
	}
}
