package mirror

// The restart stamp (package stamp) belongs to no mirror, but its files are built and replaced like those of a mirror's stamp. Package
// smtpdrestart decides when.

import (
	"bytes"
	"context"
	"errors"
	"io/fs"
	"os"
	"time"

	"postraft/dict"
	"postraft/ops/host/fsutil"
	"postraft/ops/postfix/dbfile"
	"postraft/proxy/postcmd"
)

// StampFiles writes restart stamps. Its methods take a stamp as the Postfix in configDir names it. The zero value is ready for use by one
// goroutine.
type StampFiles struct {
	redirects     map[string]*dbfile.Redirects // by configuration directory
	intactContent map[dict.Name][]byte         // with which Postfix has last been able to open each database
}

// IsIntact reports whether Postfix can open a stamp. It runs postmap(1) only if the content of the file has changed, which Replace does
// not do.
func (f *StampFiles) IsIntact(ctx context.Context, configDir string, stamp dict.Name) bool {
	database := f.opened(ctx, configDir, stamp)
	content, err := os.ReadFile(dbfile.FileOf(database.String()))
	if err != nil || len(content) == 0 {
		return false
	}
	if bytes.Equal(content, f.intactContent[database]) {
		return true
	}

	_, _, err = postcmd.Commands(configDir).Lookup(ctx, database.String(), "any-key")
	lacksPostmap := errors.Is(err, fs.ErrNotExist) // An agent in a container can then neither test the file nor build a better one.
	if err != nil && !lacksPostmap {
		return false
	}
	if f.intactContent == nil {
		f.intactContent = map[dict.Name][]byte{}
	}
	f.intactContent[database] = content
	return true
}

// ChangedAt returns when the file that Postfix would open was last written or moved into place.
func (f *StampFiles) ChangedAt(ctx context.Context, configDir string, stamp dict.Name) (time.Time, error) {
	return fsutil.ChangedAt(dbfile.FileOf(f.opened(ctx, configDir, stamp).String()))
}

// Build installs the empty database that Postfix would open.
func (f *StampFiles) Build(ctx context.Context, configDir string, stamp dict.Name) error {
	builder := &Mirror{Target: stamp, ConfigDir: configDir}
	return builder.buildStamp(ctx, f.opened(ctx, configDir, stamp))
}

// Replace replaces the files of all types, because a process may have opened the stamp before its type was changed.
func (*StampFiles) Replace(stamp dict.Name) error {
	suffixes := suffixesOfStamp(stamp.Map)
	if len(suffixes) == 0 {
		return fs.ErrNotExist
	}
	return replaceWithCopies(stamp.Map, suffixes)
}

func (f *StampFiles) opened(ctx context.Context, configDir string, stamp dict.Name) dict.Name {
	if f.redirects == nil {
		f.redirects = map[string]*dbfile.Redirects{}
	}
	if f.redirects[configDir] == nil {
		f.redirects[configDir] = &dbfile.Redirects{ConfigDir: configDir}
	}
	return f.redirects[configDir].Resolve(ctx, stamp)
}
