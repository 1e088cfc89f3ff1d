package mta

// An alias can name a file of further recipients, as in "staff: :include:/etc/lists/staff", and a user can have a .forward file. This file
// reads them for a trace. Their paths are not under the operator's control, so it reads only regular files of a limited size.

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"syscall"

	"postraft/ops/route"
)

// maxRecipientFile is the size in bytes of the largest :include: or .forward file that is read.
const maxRecipientFile = 4 << 20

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
