package setup

import (
	"errors"
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"

	"postraft/cluster/store"
	"postraft/cluster/trust"
	"postraft/dict/base/safefile"
)

// serviceGroup is the group of the user as whom postraft.service runs.
const serviceGroup = "postraft"

// ownGroup makes os.Chown leave the group of a file unchanged.
const ownGroup = -1

// createSecretFile creates a file that only its owner and the agent can read. It fails if the file exists.
func createSecretFile(path string, secrets trust.Secrets, dataDir store.Dir) error {
	group := agentGroup(dataDir)
	mode := fs.FileMode(0o640)
	if group == ownGroup {
		mode = 0o600
	}
	if err := makePublicDir(filepath.Dir(path)); err != nil {
		return err
	}
	return safefile.Write(path, []byte(strings.Join(secrets, "\n")+"\n"), safefile.Options{
		IfExists: safefile.Fail, // A concurrent init may have created its own secret.
		Mode:     mode,
		Owner:    &safefile.Owner{UID: -1, GID: group},
	})
}

// agentGroup returns the group through which the agent can read a file of root. An agent that root starts runs as the owner of its
// data directory.
func agentGroup(dataDir store.Dir) int {
	if os.Geteuid() != 0 {
		return ownGroup
	}
	if info, err := os.Stat(string(dataDir)); err == nil {
		if stat := info.Sys().(*syscall.Stat_t); stat.Uid != 0 {
			return int(stat.Gid)
		}
	}
	group, err := user.LookupGroup(serviceGroup)
	if err != nil {
		return ownGroup
	}
	id, err := strconv.Atoi(group.Gid)
	if err != nil {
		return ownGroup
	}
	return id
}

// writeConfigFile creates or replaces a configuration file atomically. If path is a symbolic link, its target is replaced.
func writeConfigFile(path string, settings Settings) error {
	if err := makePublicDir(filepath.Dir(path)); err != nil {
		return err
	}
	return safefile.Write(path, []byte(settings.format()), safefile.Options{Mode: 0o644})
}

// makePublicDir creates a directory and its parents so that the agent's user can enter them, whatever the umask is.
func makePublicDir(dir string) error {
	if _, err := os.Stat(dir); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := makePublicDir(filepath.Dir(dir)); err != nil {
		return err
	}
	if err := os.Mkdir(dir, 0o755); err != nil {
		return err
	}
	return os.Chmod(dir, 0o755)
}
