package clustercmd

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"postraft/cmd/internal/cli/app"
	"postraft/cmd/internal/setup"
	agentconfig "postraft/ops/agent/config"
)

// TestInit_MigratedHost ensures that init asks for a new migration only if the host has lost the agent's settings, as the manual does.
func TestInit_MigratedHost(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "main.cf"), []byte("virtual_alias_maps = proxy:raft:virtual\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	c := &initCommand{
		App:      app.New(app.Config{Stdout: &out, Environ: []string{"MAIL_CONFIG=" + dir}}),
		flags:    pflag.NewFlagSet("init", pflag.ContinueOnError),
		settings: agentconfig.New().Flags,
	}
	if err := c.printStarted(setup.Result{Config: "/etc/postraft/postraft.cf"}); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"restored /etc/postraft, it needs no new migration", "Otherwise, once it has the tables"} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("the output lacks %q:\n%s", want, &out)
		}
	}
}
