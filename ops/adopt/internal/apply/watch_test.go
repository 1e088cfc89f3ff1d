package apply

import (
	"testing"

	"postraft/ops/adopt/internal/adopttest"
	"postraft/ops/api"
)

// TestRelay_CheckAgentAccess ensures that a migration stops, with a remedy, if the running agent cannot open a file that it is to watch.
func TestRelay_CheckAgentAccess(t *testing.T) {
	var r Relay
	r.config.Agent = adopttest.ScriptedAgent(t, func(string) any { return map[string]string{"hidden": "permission denied"} })
	adopttest.Must(t, r.checkAgentAccess(t.Context(), api.AdoptedFile{Table: "visible", Path: "/etc/postfix/visible.db"}))

	err := r.checkAgentAccess(t.Context(), api.AdoptedFile{Table: "hidden", Path: "/home/lists/hidden.db"})
	adopttest.WantError(t, "a hidden file", err, "BindReadOnlyPaths=/home/lists ")
}
