package mta

// This file finds the processes of a Postfix instance without root. master(8) holds a lock on its PID file. Only root may open that file,
// but on Linux anybody can list the locks with their holders. The processes themselves may be hidden, as systemd's ProtectProc does.

import (
	"errors"
	"fmt"
	"os"
	"path"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

var errNoMaster = errors.New("no master process is visible")

// findMaster returns the ID of the process that has locked a PID file. The error is errNoMaster if the list of locks has none.
func findMaster(pidFile string) (string, error) {
	var stat unix.Stat_t
	if err := unix.Stat(pidFile, &stat); err != nil {
		return "", err
	}
	locks, err := os.ReadFile("/proc/locks")
	if err != nil {
		return "", err
	}

	// A line looks like this, and identifies the file as major:minor:inode:
	//
	//	1: FLOCK ADVISORY WRITE 812 fe:00:1835 0 EOF
	const holderField, fileField = 4, 5
	device := uint64(stat.Dev)
	inode := fmt.Sprintf(":%d", stat.Ino)
	file := fmt.Sprintf("%02x:%02x%s", unix.Major(device), unix.Minor(device), inode)
	for line := range strings.Lines(string(locks)) {
		fields := strings.Fields(line)
		if len(fields) <= fileField || !strings.HasSuffix(fields[fileField], inode) {
			continue
		}
		if fields[fileField] == file || !hasComparableDevice(pidFile, device) {
			return fields[holderField], nil
		}
	}
	return "", errNoMaster
}

// hasComparableDevice reports whether the list of locks has the same device for a file as stat(2). That holds for a block device and for
// tmpfs, but not for btrfs and overlayfs, where the inode number has to do.
func hasComparableDevice(file string, device uint64) bool {
	const tmpfsMagic = 0x01021994
	var system unix.Statfs_t
	isTmpfs := unix.Statfs(file, &system) == nil && system.Type == tmpfsMagic
	return unix.Major(device) != 0 || isTmpfs
}

// findDaemons returns the IDs of the processes that the master(8) with a PID file has started.
func findDaemons(pidFile string) ([]string, error) {
	master, err := findMaster(pidFile)
	if err != nil {
		return nil, err
	}
	children, err := os.ReadFile(fmt.Sprintf("/proc/%s/task/%[1]s/children", master))
	return strings.Fields(string(children)), err
}

// runsStockProxymap reports whether Postfix's own proxymap(8) is seen to serve a service right now.
func (i *Instance) runsStockProxymap(service string) bool {
	daemons, _ := findDaemons(i.pidFile()) // Hidden processes prove nothing.
	return slices.ContainsFunc(daemons, func(pid string) bool { return processName(pid) == "proxymap" && serviceOf(pid) == service })
}

// serviceOf returns the name of a daemon's service in master.cf, or "" if the process has exited. master(8) passes that name as -n before
// -t, unless it equals the name of the program. A later -n is one of the operator's arguments.
func serviceOf(pid string) string {
	commandLine, _ := os.ReadFile("/proc/" + pid + "/cmdline")
	argv := strings.Split(string(commandLine), "\x00")
	typeAt := slices.Index(argv, "-t")
	if typeAt < 0 {
		return ""
	}
	if nameAt := slices.Index(argv[:typeAt], "-n"); nameAt >= 0 {
		return argv[nameAt+1]
	}
	return path.Base(argv[0])
}
