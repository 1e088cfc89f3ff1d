package adopted

import (
	"testing"

	"postraft/ops/api"
)

// TestMonitor_AdoptCommand ensures that the command which a finding advises reaches the right Postfix instance and agent.
func TestMonitor_AdoptCommand(t *testing.T) {
	for name, test := range map[string]struct{ configDir, runDir, want string }{
		"default directories are left out": {
			runDir: api.DefaultRunDir,
			want:   "postraft adopt --apply",
		},
		"other directories are named and quoted": {
			configDir: "/my postfix",
			runDir:    "/run/other",
			want:      "postraft adopt --apply --config-dir '/my postfix' --run-dir /run/other",
		},
	} {
		t.Run(name, func(t *testing.T) {
			m := &Monitor{config: Config{RunDir: test.runDir}}
			if got := m.adoptCommand(test.configDir); got != test.want {
				t.Errorf("got %q, want %q", got, test.want)
			}
		})
	}
}
