package sqlkit

// Initializing a data directory takes up to a second of processor time, and a package of tests starts a hundred servers. So only the first
// server of each kind is initialized, and the others get a copy of its files.

import (
	"bytes"
	"os/exec"
	"sync"

	"postraft/cmd/internal/kit"
	"postraft/ops/opstest/servertest"
)

// A dataTemplate has the files of a server that has been initialized, but has never run.
type dataTemplate struct {
	mu      sync.Mutex // guards archive
	archive []byte     // in the format of tar(1); nil until the first server is initialized
}

// All tests of a process share these templates.
var (
	postgreSQLTemplate dataTemplate
	mariaDBTemplate    dataTemplate
)

// install fills the directory of a new server. It calls initialize only for the first one.
func (d *dataTemplate) install(server *servertest.Server, initialize func(*servertest.Server)) {
	server.T.Helper()
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.archive != nil {
		server.RunTool(bytes.NewReader(d.archive), "tar", "-xf", "-")
		return
	}

	initialize(server)
	archive, err := exec.Command("tar", "-cf", "-", "-C", server.Dir, ".").Output()
	kit.Must(server.T, err)
	d.archive = archive
}
