package autosave

// This file lets a group read the snapshots, so that a backup job needs no root. The agent is usually not a member of that group,
// and its systemd unit forbids chown(2). The directory then needs the set-group-ID bit, through which new files get its group.
// A snapshot stays private until it has the right group, and a failure here never prevents one from being saved.

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/user"
	"strconv"
	"syscall"

	"postraft/ops/api"
)

const (
	sharedMode   fs.FileMode = 0o640
	groupMayList fs.FileMode = 0o050
)

// shareSnapshots makes this user's snapshots in dir readable for the group with the given name or ID.
func shareSnapshots(dir, group string) error {
	gid, err := lookUpGroup(group)
	if err != nil {
		return api.Errorf(api.Config, "%v", err).Advise("create the group, or give its numeric ID")
	}
	files, err := listSnapshots(dir)
	if err != nil {
		return err
	}
	err = checkListable(dir, gid)
	for _, file := range files {
		if shareErr := shareFile(file.path, gid); err == nil && !errors.Is(shareErr, fs.ErrNotExist) {
			err = shareErr
		}
	}
	if err != nil {
		return api.Errorf(api.Config, "%v", err).Advise("run as root: chgrp -R %s %s && chmod 2750 %[2]s", group, dir)
	}
	return nil
}

func lookUpGroup(group string) (gid int, err error) {
	if gid, err := strconv.Atoi(group); err == nil && gid >= 0 {
		return gid, nil
	}
	found, err := user.LookupGroup(group)
	if err != nil {
		return 0, err
	}
	return strconv.Atoi(found.Gid)
}

// checkListable returns an error unless the members of a group can list a directory, and open its files.
func checkListable(dir string, gid int) error {
	info, err := os.Stat(dir)
	if err != nil {
		return err
	}
	mode := info.Mode()
	if int(info.Sys().(*syscall.Stat_t).Gid) != gid {
		mode <<= 3 // The members have the rights of others.
	}
	if mode&groupMayList != groupMayList {
		return errors.New("the group has no access to the directory")
	}
	return nil
}

func shareFile(path string, gid int) error {
	file, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NOFOLLOW|syscall.O_NONBLOCK, 0)
	if errors.Is(err, fs.ErrPermission) {
		return nil // The file is that of another node, which shares it itself.
	}
	if err != nil {
		return err
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil {
		return err
	}
	if int(info.Sys().(*syscall.Stat_t).Gid) != gid {
		if err := file.Chown(-1, gid); err != nil {
			return fmt.Errorf("the files have another group, which the agent cannot change: %w", errors.Unwrap(err))
		}
	}
	if info.Mode()&sharedMode == sharedMode {
		return nil
	}
	return file.Chmod(sharedMode)
}
