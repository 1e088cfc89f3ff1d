// Package owner makes the agent run as the user who owns its data directory, and checks who may write to its run directory.
package owner

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/user"
	"strconv"
	"syscall"

	"postraft/cluster"
	"postraft/ops/agent/config"
	"postraft/ops/api"
	"postraft/ops/host/fsutil"
	"postraft/proxy/master"
)

// Become drops root privileges and switches to the owner of dir. It does nothing unless the
// process runs as root and dir belongs to another user.
//
// The agent runs as that user, and could not open files that root has created. Root might also
// follow a symbolic link that the user has placed in the directory.
func Become(dir string) error {
	if os.Geteuid() != 0 {
		return nil
	}
	info, err := os.Lstat(dir)
	if err == nil && statOf(info).Uid == 0 {
		// A symbolic link is safe to follow if it belongs to root.
		info, err = os.Stat(dir)
	}
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}

	uid := int(statOf(info).Uid)
	gid := int(statOf(info).Gid)
	if uid == 0 {
		return nil
	}
	owner, err := user.LookupId(strconv.Itoa(uid))
	if err == nil {
		return BecomeUser(owner.Username)
	}

	// In a container, the user often has no name.
	account := &master.Account{UID: uid, GID: gid, Groups: []int{gid}}
	if err := master.DropPrivileges(account, ""); err != nil {
		return config.Errorf("run as user %d, who owns %s: %v", uid, dir, err)
	}
	return nil
}

// BecomeUser drops root privileges and switches to the named user.
func BecomeUser(name string) error {
	account, err := master.LookupAccount(name)
	if err == nil {
		err = master.DropPrivileges(&account, "")
	}
	if err != nil {
		return config.Errorf("run as user %s: %v", name, err)
	}
	return nil
}

// UserName returns the name of the effective user, or its ID if it has no name.
func UserName() string {
	id := strconv.Itoa(os.Geteuid())
	current, err := user.LookupId(id)
	if err != nil {
		return id
	}
	return current.Username
}

func statOf(info fs.FileInfo) *syscall.Stat_t {
	return info.Sys().(*syscall.Stat_t)
}

// DirectoryError classifies an error from writing to the data or run directory. It adds advice if
// the directory belongs to another user, as happens after root has once started an agent, or if another agent uses it.
func DirectoryError(dir string, err error) *api.Error {
	classified := config.Errorf("%v", err)
	if errors.Is(err, fs.ErrPermission) && fsutil.CheckWritable(dir) != nil {
		advice := fmt.Sprintf("run as root: install -d %s && chown -R %s: %[1]s", dir, UserName())
		if dir == config.DefaultDataDir || dir == api.DefaultRunDir {
			advice += "; for a trial without root, choose other directories with --data-dir and --run-dir"
		}
		return classified.Advise("%s", advice)
	}
	if errors.Is(err, cluster.ErrInUse) || errors.Is(err, fsutil.ErrListening) {
		return classified.Advise("stop the other agent, or give this one its own --data-dir and --run-dir")
	}
	return classified
}

// MakeRunDir creates the run directory if necessary, and checks its permissions.
func MakeRunDir(dir string) error {
	_, err := os.Stat(dir)
	if errors.Is(err, fs.ErrNotExist) {
		err = makePublicDir(dir)
	}
	if err != nil {
		return DirectoryError(dir, fmt.Errorf("create the run directory: %w", err))
	}
	return CheckRunDir(dir)
}

// makePublicDir creates a directory that all users may enter, regardless of the umask.
func makePublicDir(dir string) error {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	return os.Chmod(dir, 0o755)
}

// CheckRunDir returns an error if another user could replace the sockets in the run
// directory. Root would then send its requests to a program of that user.
func CheckRunDir(dir string) error {
	info, err := os.Stat(dir)
	if err != nil {
		return config.Errorf("run directory: %v", err)
	}
	if info.Mode().Perm()&0o002 != 0 {
		return config.Errorf("the run directory %s is world-writable", dir).
			Advise("run: chmod o-w %s; or choose another with --run-dir", dir)
	}
	owner := int(statOf(info).Uid)
	if owner != 0 && owner != os.Geteuid() {
		return config.Errorf("the run directory %s belongs to user %d, not to root or to the user of the agent", dir, owner).
			Advise("run the agent as its owner, as in: runuser -u postraft -- postraft agent; or choose another with --run-dir")
	}
	return nil
}

// BlameMissingDataDir corrects an error about the owner of the run directory. Root becomes the owner of the data directory before that is
// checked, so if the data directory is missing, root has merely stayed root.
func BlameMissingDataDir(runDir, dataDir string, runDirErr error) error {
	info, err := os.Stat(runDir)
	if err != nil || statOf(info).Uid == 0 || os.Geteuid() != 0 || !fsutil.IsMissing(dataDir) {
		return runDirErr
	}
	return config.Errorf("the data directory %s does not exist", dataDir).
		Advise("start the service, which creates it; without systemd, run: install -d -o %d -g %d %s",
			statOf(info).Uid, statOf(info).Gid, dataDir)
}
