package snapshotcmd

import (
	"bytes"
	"io"
	"os"
	"strings"
	"testing"

	"postraft/cluster/clustertest"
	"postraft/cmd/internal/cli/app"
	"postraft/fsm"
)

// TestExport_LeavesOutPasswords ensures that --all judges a table by its recorded uses, and by its name only if it has none.
func TestExport_LeavesOutPasswords(t *testing.T) {
	node := clustertest.New(t, 1).Leader()
	for _, table := range []string{"relay_auth", "sasl_passwd", "sasl_senders", "virtual"} {
		node.Create(table)
	}
	facts := fsm.SiteFacts{UsedBy: map[string][]string{
		"relay_auth":   {"smtp_sasl_password_maps"},
		"sasl_senders": {"smtpd_sender_login_maps"},
	}}
	facts.Sources = map[string]string{"relay_auth": "a watched file"}
	var snapshot bytes.Buffer
	if err := fsm.WriteSnapshotFile(&snapshot, node.FSM().State(), fsm.SnapshotHeader{}, facts); err != nil {
		t.Fatal(err)
	}

	var stdout strings.Builder
	dir := t.TempDir()
	export := &exportCommand{App: app.New(app.Config{Stdin: &snapshot, Stdout: &stdout, Stderr: io.Discard})}
	export.All = true
	if err := export.run(t.Context(), []string{"-", dir}); err != nil {
		t.Fatal(err)
	}
	files, err := os.ReadDir(dir)
	if err != nil || len(files) != 2 || files[0].Name() != "sasl_senders" || files[1].Name() != "virtual" {
		t.Errorf("the directory has %v: %v", files, err)
	}
	if !strings.Contains(stdout.String(), "hold passwords: relay_auth, sasl_passwd\n") {
		t.Errorf("the output does not name the tables:\n%s", &stdout)
	}
}
