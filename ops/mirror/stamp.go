package mirror

// This file maintains the stamp of a mirror that Postfix reads once per process. Package stamp explains what a stamp is.
//
// Every such mirror gets a stamp, so that main.cf can name it at any time. postmap(1) builds it once, with the type that
// stamp.Type selects. From then on it is replaced by a copy of itself, which also works for a stamp of another type: one that an
// operator has built, or one from before an upgrade of Postfix that changed the default.
//
// Postfix 3.11 can redirect hash and btree to other types, while main.cf still names the stamp as hash:PATH. The stamp then gets a further
// file, such as PATH.lmdb beside PATH.db. All its files are replaced together.

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"postraft/dict"
	"postraft/ops/host/fsutil"
	"postraft/ops/postfix/dbfile"
	"postraft/ops/postfix/stamp"
	"postraft/proxy/postcmd"
)

// stampSuffixes returns the suffixes, such as ".db", of the files that the stamp has on disk.
func (m *Mirror) stampSuffixes() []string {
	return suffixesOfStamp(stamp.Path(m.Target.Map))
}

func suffixesOfStamp(path string) []string {
	var suffixes []string
	for _, suffix := range stamp.FileSuffixes() {
		if _, err := os.Stat(path + suffix); err == nil {
			suffixes = append(suffixes, suffix)
		}
	}
	return suffixes
}

// hasStampSince reports whether the stamp exists, and was renewed at or after the given time.
func (m *Mirror) hasStampSince(since time.Time) bool {
	suffixes := m.stampSuffixes()
	for _, suffix := range suffixes {
		info, err := os.Stat(stamp.Path(m.Target.Map) + suffix)
		if err != nil || info.ModTime().Before(since) {
			return false
		}
	}
	return len(suffixes) > 0
}

// hasLostStamp reports whether somebody has removed the stamp, which makes lookups fail where main.cf names it.
func (m *Mirror) hasLostStamp() bool {
	return m.hadStamp && len(m.stampSuffixes()) == 0
}

func (m *Mirror) renewStamp(ctx context.Context) error {
	path := stamp.Path(m.Target.Map)
	var err error
	if suffixes := m.stampSuffixes(); len(suffixes) > 0 {
		m.hadStamp = true
		err = replaceWithCopies(path, suffixes)
	} else {
		err = m.createStamp(ctx, path)
	}
	switch {
	case err == nil:
		m.hadStamp = true
	case m.hadStamp:
		return fmt.Errorf("renew the stamp %s: %w", path, err)
	default:
		// The mirror itself needs no postmap(1), which an agent in a container may lack. Postfix is then reloaded instead.
		m.Logger.Debug("mirror has no stamp", "target", m.Target.String(), "err", err)
	}
	m.isStampDue = false
	return nil
}

// replaceWithCopies replaces the files with the given suffixes by new files with the same content.
func replaceWithCopies(path string, suffixes []string) error {
	tempDir, err := makeTempDir(path)
	if err != nil {
		return err
	}
	defer os.RemoveAll(tempDir)
	tempPath := filepath.Join(tempDir, filepath.Base(path))

	for _, suffix := range suffixes {
		content, err := os.ReadFile(path + suffix)
		if err != nil {
			return err
		}
		if err := os.WriteFile(tempPath+suffix, content, defaultMode); err != nil {
			return err
		}
	}
	_, err = install(tempPath, path, suffixes, overwriteOwnFile)
	return err
}

// addRedirectedStamps builds the files that an existing stamp lacks, because Postfix has begun or ceased to redirect its type.
func (r *runner) addRedirectedStamps(ctx context.Context) error {
	m := r.mirror
	if !m.hadStamp {
		return nil
	}
	for _, namedType := range dict.BerkeleyDBTypes() {
		opened := r.redirects.Resolve(ctx, dict.Name{Type: namedType, Map: stamp.Path(m.Target.Map)})
		if !fsutil.IsMissing(dbfile.FileOf(opened.String())) {
			continue
		}
		isRedirected := opened.Type != namedType
		if !isRedirected && !r.isUsualStampType(namedType) {
			continue // Postfix may not even support the type.
		}
		if err := m.buildStamp(ctx, opened); err != nil {
			return fmt.Errorf("build the stamp %s: %w", opened, err)
		}
	}
	return nil
}

// isUsualStampType reports whether main.cf names new stamps with a type. Without Postfix's programs, that holds for no type.
func (r *runner) isUsualStampType(databaseType string) bool {
	usual, err := r.stampType()
	return err == nil && usual == databaseType
}

// askStampType returns the type under which main.cf names a new stamp.
func (m *Mirror) askStampType(ctx context.Context) (string, error) {
	defaults, err := postcmd.AskDefaults(ctx, "postconf")
	if err != nil {
		return "", err
	}
	types, err := postcmd.Postconf(ctx, m.ConfigDir, "-m")
	if err != nil {
		return "", err
	}
	stampType := stamp.Type(defaults["default_database_type"], slices.Collect(maps.Keys(types)))
	if stampType == "" {
		return "", errors.New("no type of database is installed")
	}
	return stampType, nil
}

// createStamp builds the first file of the stamp at path.
func (m *Mirror) createStamp(ctx context.Context, path string) error {
	namedType, err := m.askStampType(ctx)
	if err != nil {
		return err
	}
	openedType, err := postcmd.AskDatabaseType(ctx, m.ConfigDir, dict.Name{Type: namedType, Map: path})
	if err != nil {
		return err
	}
	return m.buildStamp(ctx, dict.Name{Type: openedType, Map: path})
}

// buildStamp installs an empty database.
func (m *Mirror) buildStamp(ctx context.Context, database dict.Name) error {
	tempDir, err := makeTempDir(database.Map)
	if err != nil {
		return err
	}
	defer os.RemoveAll(tempDir)
	temp := dict.Name{Type: database.Type, Map: filepath.Join(tempDir, filepath.Base(database.Map))}

	if err := os.WriteFile(temp.Map, nil, defaultMode); err != nil {
		return err
	}
	if err := m.runPostfix(ctx, "postmap", io.Discard, temp.String()); err != nil {
		return err
	}
	_, err = install(temp.Map, database.Map, []string{dict.DatabaseSuffix(database.Type)}, overwriteOwnFile)
	return err
}
