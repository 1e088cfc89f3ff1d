package mirror

// This file maintains the stamp of a mirror that Postfix reads once per process. Package stamp explains what a stamp is.
//
// Every such mirror gets a stamp, so that main.cf can name it at any time. postmap(1) builds it once, with the type that
// stamp.Type selects. From then on it is replaced by a copy of itself, which also works for a stamp of another type: one that an
// operator has built, or one from before an upgrade of Postfix that changed the default.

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
	"postraft/dict/safefile"
	"postraft/ops/internal/postfix/stamp"
	"postraft/proxy/postcmd"
)

// stampSuffixes returns the suffixes, such as ".db", of the files that the stamp has on disk.
func (m *Mirror) stampSuffixes() []string {
	var suffixes []string
	for _, suffix := range stamp.FileSuffixes() {
		if _, err := os.Stat(stamp.Path(m.Target.Map) + suffix); err == nil {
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

// renewStamp replaces the stamp, or creates it.
func (m *Mirror) renewStamp(ctx context.Context) error {
	path := stamp.Path(m.Target.Map)
	tempDir, err := makeTempDir(path)
	if err != nil {
		return err
	}
	defer os.RemoveAll(tempDir)
	tempPath := filepath.Join(tempDir, filepath.Base(path))

	if suffixes := m.stampSuffixes(); len(suffixes) > 0 {
		m.hadStamp = true
		err = replaceWithCopies(tempPath, path, suffixes)
	} else {
		err = m.createStamp(ctx, tempPath, path)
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
func replaceWithCopies(tempPath, path string, suffixes []string) error {
	for _, suffix := range suffixes {
		content, err := os.ReadFile(path + suffix)
		if err != nil {
			return err
		}
		if err := os.WriteFile(tempPath+suffix, content, defaultMode); err != nil {
			return err
		}
	}
	_, err := install(tempPath, path, suffixes, safefile.Overwrite)
	return err
}

// createStamp builds an empty database at tempPath, and moves it to path.
func (m *Mirror) createStamp(ctx context.Context, tempPath, path string) error {
	defaults, err := postcmd.AskDefaults(ctx, "postconf")
	if err != nil {
		return err
	}
	types, err := postcmd.Postconf(ctx, m.ConfigDir, "-m")
	if err != nil {
		return err
	}
	temp := dict.Name{Type: stamp.Type(defaults["default_database_type"], slices.Collect(maps.Keys(types))), Map: tempPath}
	if temp.Type == "" {
		return errors.New("no type of database is installed")
	}
	temp.Type, err = postcmd.AskDatabaseType(ctx, m.ConfigDir, temp)
	if err != nil {
		return err
	}
	if err := os.WriteFile(tempPath, nil, defaultMode); err != nil {
		return err
	}
	if err := m.runPostfix(ctx, "postmap", io.Discard, temp.String()); err != nil {
		return err
	}
	_, err = install(tempPath, path, []string{dict.DatabaseSuffix(temp.Type)}, safefile.Overwrite)
	return err
}
