package apply

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"postraft/ops/adopt/internal/adopttest"
	"postraft/ops/api"
)

// TestOpenTo_PrivateFile ensures that access to a file with the mode 600 does not count as lasting, although the ACL makes that mode 640.
func TestOpenTo_PrivateFile(t *testing.T) {
	const generatorID = agentID + 1
	host := adopttest.HostWithAgentUser(t, agentID)
	agent, err := host.Agent.User()
	adopttest.Must(t, err)
	dir := host.Settings.Path("lists")
	path := filepath.Join(dir, "addresses")
	adopttest.Must(t, errors.Join(os.Mkdir(dir, 0o755), os.Chown(dir, generatorID, generatorID), os.WriteFile(path, nil, 0o600)))

	isLasting, err := openTo(t.Context(), agent, api.AdoptedFile{Path: path})

	adopttest.Must(t, err)
	adopttest.WantEqual(t, "the access is lasting", isLasting, false)
}
