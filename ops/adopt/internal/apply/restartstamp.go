package apply

// An smtpd(8) process that starts without the restart stamp (package stamp) is never restarted by it. So the stamp is built before
// main.cf names it, and is deleted only after main.cf has ceased to.
//
// Postfix works without the stamp, so a failure here is only a note for the operator.

import (
	"context"
	"fmt"
	"path/filepath"

	"postraft/dict"
	"postraft/ops/host/fsutil"
	"postraft/ops/postfix/dbfile"
	"postraft/ops/postfix/stamp"
)

// prepareRestartStamp builds a stamp unless it exists. The zero name stands for none.
func (r *Relay) prepareRestartStamp(ctx context.Context, name dict.Name) (notes []string) {
	if name == (dict.Name{}) || !fsutil.IsMissing(dbfile.FileOf(name.String())) {
		return nil
	}
	if err := r.buildRestartStamp(ctx, name); err != nil {
		return []string{fmt.Sprintf("smtpd(8) will not restart when a list of domains changes: %v; "+
			"let the agent's user write to %s", err, filepath.Dir(name.Map))}
	}
	return nil
}

func (r *Relay) buildRestartStamp(ctx context.Context, name dict.Name) error {
	if err := r.giveDirToAgent(ctx, filepath.Dir(name.Map)); err != nil {
		return err
	}
	return r.buildStamp(ctx, r.Host.Settings.Dir(), name.String())
}

// deleteRestartStamps deletes the files of the stamps that main.cf no longer names.
func deleteRestartStamps(paths []string) (notes []string) {
	for _, path := range paths {
		for _, suffix := range stamp.FileSuffixes() {
			if err := fsutil.Remove(path + suffix); err != nil {
				notes = append(notes, fmt.Sprintf("the restart stamp is no longer in use, but could not be deleted: %v", err))
			}
		}
	}
	return notes
}
