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
	"postraft/dict/private"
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
	return installFile(path, strings.Join(secrets, "\n")+"\n", func(temp string) error {
		if err := os.Chown(temp, -1, group); err != nil {
			return err
		}
		if err := os.Chmod(temp, mode); err != nil {
			return err
		}
		// Unlike a rename, a link does not replace the secret that a concurrent init has created.
		return os.Link(temp, path)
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
	if target, err := filepath.EvalSymlinks(path); err == nil {
		path = target
	}
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() {
		return errors.New(path + " is not a regular file")
	}
	return installFile(path, settings.format(), func(temp string) error {
		if err := os.Chmod(temp, 0o644); err != nil {
			return err
		}
		return os.Rename(temp, path)
	})
}

// installFile writes a private temporary file beside path, and calls install to move it there.
func installFile(path, content string, install func(temp string) error) error {
	dir := filepath.Dir(path)
	if err := makePublicDir(dir); err != nil {
		return err
	}
	temp, err := os.CreateTemp(dir, "."+filepath.Base(path)+".*")
	if err != nil {
		return err
	}
	defer os.Remove(temp.Name())
	defer temp.Close()
	if _, err := temp.WriteString(content); err != nil {
		return err
	}
	if err := temp.Sync(); err != nil {
		return err
	}
	if err := install(temp.Name()); err != nil {
		return err
	}
	return private.SyncDir(dir)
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
