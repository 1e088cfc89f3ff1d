// Package filewatch is the previous place of the feature that imports a file whenever it changes. "postraft table watch-file" reaches the
// feature through this package, because a command cannot import the internal packages of ops.
package filewatch

import "postraft/ops/internal/feature/watchedfiles/filewatch"

// A Watcher imports one file into a table, now and whenever the file changes.
type Watcher = filewatch.Watcher
