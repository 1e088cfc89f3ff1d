package preflight

import (
	"context"
	"errors"
	"io/fs"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"postraft/ops/agent/config"
	"postraft/ops/host/fsutil"
)

const systemctlTimeout = 5 * time.Second

// postraft.service creates these directories before each start, and lets the agent write to them.
const (
	StandardSnapshotDir = "/var/backups/postraft"
	standardMirrorDir   = "/var/lib/postraft-mirrors"
)

// A systemdUnit describes how systemd runs the agent. The zero value is an agent without systemd.
type systemdUnit struct {
	user string

	// managedDirs are created by systemd, and given to the user, when the service starts.
	managedDirs []string

	// If strict is set, the agent can write only to managedDirs and writableDirs.
	strict       bool
	writableDirs []string

	// requiredPaths are in ReadWritePaths= without a leading "-". The service fails if one is missing.
	requiredPaths []string
}

// readSystemdUnit asks systemd about postraft.service. It returns the zero value if there is no
// systemd, or if the settings belong to another agent than that of the service.
func readSystemdUnit(ctx context.Context, fixed *config.Fixed) systemdUnit {
	ctx, cancel := context.WithTimeout(ctx, systemctlTimeout)
	defer cancel()
	output, _ := exec.CommandContext(ctx, "systemctl", "show", "postraft.service").Output()
	properties := map[string]string{}
	for line := range strings.Lines(string(output)) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), "=")
		properties[name] = value
	}

	unit := systemdUnit{
		user:   properties["User"],
		strict: properties["ProtectSystem"] == "strict",
	}
	for _, name := range strings.Fields(properties["StateDirectory"]) {
		unit.managedDirs = append(unit.managedDirs, filepath.Join("/var/lib", name))
	}
	for _, name := range strings.Fields(properties["RuntimeDirectory"]) {
		unit.managedDirs = append(unit.managedDirs, filepath.Join("/run", name))
	}
	for _, path := range strings.Fields(properties["ReadWritePaths"]) {
		dir := strings.TrimLeft(path, "-+")
		unit.writableDirs = append(unit.writableDirs, dir)
		if isStandardDir(dir) && fsutil.IsMissing(dir) {
			unit.managedDirs = append(unit.managedDirs, dir)
		} else if filepath.IsAbs(path) {
			unit.requiredPaths = append(unit.requiredPaths, path)
		}
	}

	usesServiceData := slices.Contains(unit.managedDirs, filepath.Clean(fixed.Node.DataDir))
	if fixed.ConfigFile != config.DefaultFile && !usesServiceData {
		return systemdUnit{}
	}
	return unit
}

func isStandardDir(dir string) bool {
	return dir == StandardSnapshotDir || dir == standardMirrorDir
}

// checkRequiredPaths checks the paths without which systemd does not start the service.
func (c *checker) checkRequiredPaths() {
	const advice = "write -%[1]s in the drop-in of postraft.service, and run: systemctl daemon-reload"
	for _, path := range c.unit.requiredPaths {
		if fsutil.IsMissing(path) {
			c.fail("ReadWritePaths=%[1]s does not exist, so systemd cannot start the agent; "+advice, path)
		} else if !isStandardDir(path) {
			c.warn("ReadWritePaths=%[1]s keeps the agent from starting if it is ever missing; "+advice, path)
		}
	}
}

// checkConfigReadable checks that the unit's user can read the configuration file, which root may
// have loaded.
func (c *checker) checkConfigReadable() {
	err := unix.Access(c.fixed.ConfigFile, unix.R_OK)
	if errors.Is(err, fs.ErrPermission) {
		c.fail("user %s cannot read %s: %v", c.User, c.fixed.ConfigFile, err)
	}
}

// manages reports whether systemd takes care of a directory.
func (u systemdUnit) manages(dir string) bool {
	return isWithin(dir, u.managedDirs)
}

// allowsWriting reports whether the sandbox of the unit lets the agent write to a directory.
func (u systemdUnit) allowsWriting(dir string) bool {
	return !u.strict || u.manages(dir) || isWithin(dir, u.writableDirs)
}

// isWithin reports whether a path is one of dirs, or below one of them.
func isWithin(path string, dirs []string) bool {
	return slices.ContainsFunc(dirs, func(dir string) bool {
		return path == dir || strings.HasPrefix(path, dir+"/")
	})
}
