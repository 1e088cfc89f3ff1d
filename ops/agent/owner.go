package agent

import (
	"errors"
	"io/fs"
	"os"
	"os/user"
	"strconv"
	"syscall"

	"postraft/ops/api"
	"postraft/ops/internal/fsutil"
	"postraft/proxy/master"
)

// BecomeOwner changes the user of the process from root to the owner of dir. If dir does not exist or belongs to root,
// it does nothing. The agent runs as that user, so it could not open files that root creates. As root, the process
// might also follow a symbolic link that the user has placed there.
func BecomeOwner(dir string) error {
	if os.Geteuid() != 0 {
		return nil
	}
	owner, err := ownerOf(os.Lstat(dir))
	if err == nil && owner.Uid == 0 { // a symbolic link that belongs to root can be followed
		owner, err = ownerOf(os.Stat(dir))
	}
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	if owner.Uid == 0 {
		return nil
	}
	if u, err := user.LookupId(strconv.Itoa(int(owner.Uid))); err == nil {
		return becomeUser(u.Username)
	}
	account := master.Account{UID: int(owner.Uid), GID: int(owner.Gid), Groups: []int{int(owner.Gid)}}
	if err := master.DropPrivileges(&account, ""); err != nil {
		return configError("run as user %d, who owns %s: %v", owner.Uid, dir, err)
	}
	return nil
}

// becomeUser changes the user of the process from root to the user of this name.
func becomeUser(name string) error {
	account, err := master.LookupAccount(name)
	if err == nil {
		err = master.DropPrivileges(&account, "")
	}
	if err != nil {
		return configError("run as user %s: %v", name, err)
	}
	return nil
}

// userName returns the name of the user that the process runs as.
func userName() string {
	id := strconv.Itoa(os.Geteuid())
	if u, err := user.LookupId(id); err == nil {
		return u.Username
	}
	return id
}

// directoryError returns the error of a step that writes to dir, the data directory or the run directory. It says what to do if
// the directory belongs to another user, for example because root has started an agent before.
func directoryError(dir string, err error) *api.Error {
	e := configError("%v", err)
	if errors.Is(err, fs.ErrPermission) && fsutil.CheckWritable(dir) != nil {
		return e.Advise("run as root: install -d %s && chown -R %s: %[1]s", dir, userName())
	}
	return e
}

func ownerOf(info fs.FileInfo, err error) (*syscall.Stat_t, error) {
	if err != nil {
		return nil, err
	}
	return info.Sys().(*syscall.Stat_t), nil
}
