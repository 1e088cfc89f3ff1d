package apply

// The agent imports each change of a watched file, such as the address list that a list manager generates. grantWatchAccess lets the agent
// read the file with an access control list (ACL). But the list manager updates the file by renaming a new one into its place. If the new file
// has the mode 600, the agent loses its access, and the operator needs a warning.

import (
	"os"
	"path/filepath"
	"testing"

	"postraft/ops/adopt/internal/adopttest"
	"postraft/ops/api"
)

// TestGrantWatchAccess_PrivateFile ensures that the access to a file with the mode 600 is reported as lost at the next replacement. Adding
// the ACL changes the mode to 640, so the result is wrong if the mode is read too late.
func TestGrantWatchAccess_PrivateFile(t *testing.T) {
	const listManagerID = agentID + 1 // any user and group other than those of root and the agent
	host := adopttest.HostWithAgentUser(t, agentID)
	agentUser, err := host.Agent.User()
	adopttest.Must(t, err)
	listDir := host.Settings.Path("lists")
	adopttest.Must(t, os.Mkdir(listDir, 0o755))
	adopttest.Must(t, os.Chown(listDir, listManagerID, listManagerID))
	privateFile := filepath.Join(listDir, "addresses")
	adopttest.Must(t, os.WriteFile(privateFile, nil, 0o600))

	survivesReplacement, err := grantWatchAccess(t.Context(), agentUser, api.AdoptedFile{Path: privateFile})

	adopttest.Must(t, err)
	if survivesReplacement {
		t.Error("the access is reported to survive a replacement of the file")
	}
}
