package mta

import (
	"context"
	"os"
	"path/filepath"
	"time"
)

// statusTimeout limits how long LastEdit and MayNeedTable wait for the configuration, because the status must not block.
const statusTimeout = time.Second

// LastEdit returns when a main.cf or master.cf of a host was last modified, or the zero time if that is not known.
func LastEdit(host *Host) time.Time {
	ctx, cancel := context.WithTimeout(context.Background(), statusTimeout)
	defer cancel()
	var last time.Time
	for _, dir := range host.Directories(ctx) {
		for _, name := range []string{"main.cf", "master.cf"} {
			info, err := os.Stat(filepath.Join(dir, name))
			// A time in the future would make every event look older than the edit.
			if err == nil && info.ModTime().After(last) && info.ModTime().Before(time.Now()) {
				last = info.ModTime()
			}
		}
	}
	return last
}
