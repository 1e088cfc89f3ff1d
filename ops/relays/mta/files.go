package mta

// This file finds the file behind a table, such as /etc/postfix/virtual.db for hash:/etc/postfix/virtual, and says whether it exists.
//
// The agent does not always see the same file system as Postfix: it may run in another container, or have a private /tmp. A table that is
// wrongly called missing would raise a false alarm, so whatever the agent cannot see is assumed to exist.

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"postraft/dict"
)

// ErrNewerSource means that the text of a table is newer than its database.
var ErrNewerSource = errors.New("the file has changed since it was compiled")

// tableExists implements conf.ExistsFunc. It caches the results of hasFile.
func (i *Instance) tableExists(ctx context.Context, table string) bool {
	exists, known := i.exists[table]
	if !known {
		exists = i.hasFile(ctx, dict.TrimDebug(dict.TrimProxy(table)))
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

	// Postfix is set up to open another type of database instead, such as lmdb for hash. If it also builds that database on demand,
	// the old one suffices.
	if i.Config.Reindexes() && i.mayExist(table) {
		return true
	}
	newType, err := i.commands.DatabaseType(ctx, dict.Name{Type: typ, Map: name})
	return err != nil || i.mayExist(newType+":"+name)
}

// mayExist is like hasFile, for a table that Postfix does not redirect to another type.
func (i *Instance) mayExist(table string) bool {
	_, path := i.locate(table)
	needsNoFile := path == ""
	return needsNoFile || !isMissing(path) || i.isOutOfSight(path)
}

// isOutOfSight reports whether Postfix may have a file at a path where the agent sees none.
func (i *Instance) isOutOfSight(path string) bool {
	if !i.mayBeInOtherContainer {
		return false // Both have the same file system.
	}
	if isMissing(filepath.Dir(path)) {
		return true // The directory is not shared with the agent.
	}
	// Without Postfix's programs, the agent is in a container that shares no more than the configuration directory.
	isInContainer := i.Snapshot != nil && !i.Snapshot.Release.IsInstalled
	return isInContainer && !strings.HasPrefix(path, i.Config.Dir()+"/")
}

// ReadSource returns the source text of a table that is a file, or is compiled from one. If Postfix reads something older, the
// error wraps ErrNewerSource, and the other results are still valid.
func (i *Instance) ReadSource(table string) (path string, text []byte, err error) {
	absoluteTable, opened := i.locate(dict.TrimDebug(dict.TrimProxy(table)))
	_, path, _ = strings.Cut(absoluteTable, ":")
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
func (i *Instance) locate(table string) (absoluteTable, path string) {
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
