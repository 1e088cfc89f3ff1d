package mta

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"postraft/dict"
	"postraft/ops/route"
	"postraft/ops/route/conf"
)

// maxRecipientFile is the size in bytes of the largest :include: or .forward file that is read.
const maxRecipientFile = 4 << 20

// ErrNewerSource means that the text of a table is newer than its database.
var ErrNewerSource = errors.New("the file has changed since it was compiled")

// tableExists reports whether a table exists, or may exist. It has the semantics of conf.ExistsFunc.
func (i *Instance) tableExists(ctx context.Context, table string) bool {
	exists, known := i.exists[table]
	if !known {
		exists = i.hasFile(ctx, conf.TrimDebug(dict.TrimProxy(table)))
		i.exists[table] = exists
	}
	return exists
}

// hasFile reports whether the file or socket that Postfix opens for a table exists, or may exist.
func (i *Instance) hasFile(ctx context.Context, table string) bool {
	typ, name, _ := strings.Cut(table, ":")
	if !i.Config.Redirects(typ) {
		return i.mayExist(table)
	}
	if i.Config.Reindexes() && i.mayExist(table) {
		return true
	}
	newType, err := i.commands.DatabaseType(ctx, dict.Name{Type: typ, Map: name})
	return err != nil || i.mayExist(newType+":"+name)
}

// mayExist is like hasFile, for a table that Postfix does not redirect to another type.
func (i *Instance) mayExist(table string) bool {
	_, path := i.locate(table)
	return path == "" || !isMissing(path) || i.isOutOfSight(path)
}

// isOutOfSight reports whether Postfix may see another file at a path than the agent does. Without Postfix's programs, the agent is in a
// container that shares no more than the configuration directory.
func (i *Instance) isOutOfSight(path string) bool {
	if !i.agentIsApart {
		return false
	}
	isInContainer := i.Snapshot != nil && !i.Snapshot.Release.IsInstalled
	return isMissing(filepath.Dir(path)) || isInContainer && !strings.HasPrefix(path, i.Config.Dir()+"/")
}

// ReadSource returns the source text of a table that is a file, or is compiled from one. If Postfix reads something older, the
// error wraps ErrNewerSource, and the other results are still valid.
func (i *Instance) ReadSource(table string) (path string, text []byte, err error) {
	absolute, opened := i.locate(conf.TrimDebug(dict.TrimProxy(table)))
	_, path, _ = strings.Cut(absolute, ":")
	if opened == "" {
		return "", nil, errors.New("the table is not a file")
	}
	text, err = os.ReadFile(path)
	if err != nil {
		return "", nil, asSeenByPostfix(path, err)
	}
	source, sourceErr := os.Stat(path)
	compiled, compiledErr := os.Stat(opened)
	if sourceErr == nil && compiledErr == nil && source.ModTime().Unix() > compiled.ModTime().Unix() {
		return path, text, fmt.Errorf("%s: %w", path, ErrNewerSource)
	}
	return path, text, nil
}

// locate returns a table under a name that does not depend on the working directory, and the file or socket that it
// needs. The path is empty for a table that needs none. The daemons run in the queue directory.
func (i *Instance) locate(table string) (absolute, path string) {
	queueDir := i.Config.Value("queue_directory")
	typ, name, _ := strings.Cut(table, ":")
	suffix := dict.DatabaseSuffix(typ)

	switch {
	case typ == "socketmap" && strings.HasPrefix(name, "unix:") && strings.Count(name, ":") > 1:
		colon := strings.LastIndexByte(name, ':')
		path = name[len("unix:"):colon]
		// An absolute path may be that within the chroot jail.
		jailed := filepath.Join(queueDir, path)
		if !filepath.IsAbs(path) || (isMissing(path) && !isMissing(jailed)) {
			path = jailed
		}
		return "socketmap:unix:" + path + name[colon:], path
	case suffix != "" || typ == "texthash" || (dict.IsPattern(typ) && !strings.HasPrefix(name, "{")):
		if !filepath.IsAbs(name) {
			name = filepath.Join(queueDir, name)
		}
		return typ + ":" + name, name + suffix
	case slices.Contains([]string{"ldap", "memcache", "mongodb", "mysql", "pgsql", "sqlite"}, typ) && filepath.IsAbs(name):
		return table, name
	default:
		return table, ""
	}
}

// isMissing reports whether a file is certainly missing for Postfix too.
func isMissing(path string) bool {
	_, err := os.Stat(path)
	return errors.Is(asSeenByPostfix(path, err), fs.ErrNotExist)
}

// asSeenByPostfix returns the error of an access to a file. Under systemd the agent has temporary directories of its own.
// If it sees nothing of the path below one of those, the error is therefore not fs.ErrNotExist.
func asSeenByPostfix(path string, err error) error {
	if !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	for _, temporary := range []string{"/tmp/", "/var/tmp/"} {
		rest, isBelow := strings.CutPrefix(path, temporary)
		if !isBelow {
			continue
		}
		first, _, _ := strings.Cut(rest, "/")
		_, statErr := os.Stat(temporary + first)
		if statErr != nil {
			return fmt.Errorf("the agent cannot access %s, although Postfix may be able to", temporary+first)
		}
	}
	return err
}

// readFile reads a file that a parameter names.
func (i *Instance) readFile(path string) ([]byte, error) {
	contents, known := i.files[path]
	if known {
		return contents, nil
	}
	contents, err := os.ReadFile(path)
	if err != nil {
		return nil, asSeenByPostfix(path, err)
	}
	i.files[path] = contents
	return contents, nil
}

// ReadRecipients reads an :include: or .forward file. It has the semantics of route.Tracer.ReadRecipients.
func ReadRecipients(path string) ([]byte, error) {
	return readRecipients(path, 0)
}

// ReadPublicRecipients is like ReadRecipients, but reads only a file that every user may read. The path comes from a
// table or from a user's symbolic link, so it could be that of the agent's secret.
func ReadPublicRecipients(path string) ([]byte, error) {
	const readableByOthers = 0o004
	return readRecipients(path, readableByOthers)
}

// readRecipients reads a file of recipients that has the required permission bits.
func readRecipients(path string, required fs.FileMode) ([]byte, error) {
	const writableByOthers = 0o002

	// Without O_NONBLOCK, opening a named pipe would wait for a writer.
	file, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if errors.Is(err, syscall.ENOTDIR) {
		return nil, fs.ErrNotExist
	}
	if err != nil {
		return nil, asSeenByPostfix(path, err)
	}
	defer file.Close()

	info, err := file.Stat()
	switch {
	case err != nil:
		return nil, err
	case !info.Mode().IsRegular() || info.Mode()&writableByOthers != 0:
		return nil, route.ErrUnsafeFile
	case info.Mode()&required != required:
		return nil, fmt.Errorf("%s is private, so only a local operator may trace through it", path)
	case info.Size() > maxRecipientFile:
		return nil, fmt.Errorf("%s is larger than %d bytes", path, maxRecipientFile)
	}
	return io.ReadAll(io.LimitReader(file, maxRecipientFile))
}

// IsStopped reports whether master(8) is certainly not running. That daemon holds a lock on its PID file.
func (i *Instance) IsStopped() bool {
	queueDir := i.Config.Value("queue_directory")
	if queueDir == "" || i.agentIsApart {
		return false
	}
	pidFile := filepath.Join(queueDir, i.Config.Value("process_id_directory"), "master.pid")
	info, err := os.Stat(pidFile)
	if err != nil {
		return isMissing(pidFile)
	}

	// Only root may open the file, but on Linux anybody can list the locks. Each line has major:minor:inode.
	locks, err := os.ReadFile("/proc/locks")
	stat, hasInode := info.Sys().(*syscall.Stat_t)
	if err == nil && hasInode {
		return !bytes.Contains(locks, fmt.Appendf(nil, ":%d ", stat.Ino))
	}

	text, err := os.ReadFile(pidFile)
	if err != nil {
		return false
	}
	pid, err := strconv.Atoi(strings.TrimSpace(string(text)))
	return err == nil && pid > 0 && errors.Is(syscall.Kill(pid, 0), syscall.ESRCH)
}
