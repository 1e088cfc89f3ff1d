package autosave

// The name of a snapshot file says which tables were saved in it, but not whether the disk still has them. A Saver that trusted
// the name would never replace a damaged backup of tables that do not change. So it verifies each file that it relies on.

import (
	"errors"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"slices"
	"time"

	"postraft/cluster/store"
	"postraft/fsm"
	"postraft/ops/host/fsutil"
)

// A verifier finds damaged snapshot files. It caches its results, because the Saver asks every minute and a file can be large.
// It is not safe for concurrent use.
type verifier struct {
	// maxAge is how long a result is cached. A failing disk changes neither the size nor the modification time of a file.
	maxAge time.Duration

	logger  *slog.Logger
	results map[string]verification // by path
}

type verification struct {
	file      fs.FileInfo
	readAt    time.Time
	isDamaged bool
}

func newVerifier(maxAge time.Duration, logger *slog.Logger) *verifier {
	return &verifier{
		maxAge:  maxAge,
		logger:  logger,
		results: map[string]verification{},
	}
}

// isDamaged reports whether a file is known to be unusable for a restore. Other failures to read it are not damage. For example,
// a node that shares the directory may have saved the file as another user.
func (v *verifier) isDamaged(path string) bool {
	info, err := os.Stat(path)
	if err != nil {
		return store.IsIOError(err)
	}
	cached, isCached := v.results[path]
	if isCached && fsutil.Unchanged(cached.file, info) && time.Since(cached.readAt) < v.maxAge {
		return cached.isDamaged
	}

	err = verifyFile(path)
	isDamaged := errors.Is(err, fsm.ErrBadSnapshot) || store.IsIOError(err)
	if isDamaged && !cached.isDamaged {
		v.logger.Warn("automatic snapshot is damaged and no longer counts as a backup; check the disk", "file", path, "err", err)
	}
	v.results[path] = verification{
		file:      info,
		readAt:    time.Now(),
		isDamaged: isDamaged,
	}
	return isDamaged
}

// wasDamaged reports whether the last verification of a file has found damage. It does not read the file.
func (v *verifier) wasDamaged(path string) bool {
	return v.results[path].isDamaged
}

// forgetAllExcept drops the results for files that have been removed from the directory.
func (v *verifier) forgetAllExcept(files []snapshotFile) {
	maps.DeleteFunc(v.results, func(path string, _ verification) bool {
		return !slices.ContainsFunc(files, func(file snapshotFile) bool { return file.path == path })
	})
}

func verifyFile(path string) error {
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer file.Close()
	return fsm.VerifySnapshot(file)
}
