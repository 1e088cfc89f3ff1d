//go:build !linux

package store

import "os"

// syncData writes the content and the size of a file to the disk. On some systems, such as macOS, only File.Sync is known to do that.
func syncData(file *os.File) error {
	return file.Sync()
}
