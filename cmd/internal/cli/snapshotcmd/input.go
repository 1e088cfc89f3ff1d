package snapshotcmd

// This file opens the snapshot files that the commands read. Backup jobs often compress them, as in
//
//	postraft snapshot save - | gzip >postraft.snap.gz
//
// so a file is unpacked if it begins like one of gzip, whatever its name. The limits on input see only the unpacked bytes.

import (
	"bufio"
	"compress/gzip"
	"errors"
	"io"

	"postraft/cmd/internal/cli/app"
	"postraft/cmd/internal/cli/screen"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/client"
)

// gzipMagic is the start of a file in the format of RFC 1952.
const gzipMagic = "\x1f\x8b"

// readSnapshotFile reads and verifies the snapshot that an argument names. It refuses one that would exhaust this host's memory.
func readSnapshotFile(a *app.App, name string) (*fsm.Snapshot, error) {
	in, err := openSnapshotFile(a, name)
	if err != nil {
		return nil, err
	}
	defer in.Close()
	limit := client.NewHostInputLimit()
	if err := limit.Check(in.Size); err != nil {
		return nil, err
	}
	snapshot, err := fsm.ReadSnapshot(limit.Reader(in))
	if err := limit.Err(); err != nil {
		return nil, err
	}
	if errors.Is(err, fsm.ErrBadSnapshot) {
		return nil, invalidSnapshotError(name, err)
	}
	if err != nil {
		return nil, err
	}
	return snapshot, nil
}

func invalidSnapshotError(name string, cause error) error {
	invalid := api.ReasonBadSnapshot.Errorf("%s: %v", name, cause)
	invalid.Summary = api.Classify(cause).Summary
	return invalid
}

// openSnapshotFile returns the unpacked content of the file that an argument names. The caller must close it.
func openSnapshotFile(a *app.App, name string) (*app.Input, error) {
	file, err := a.OpenInput(name)
	if err != nil {
		return nil, err
	}
	content, err := unpack(file, name)
	if err != nil {
		file.Close()
		return nil, err
	}
	return content, nil
}

// unpack returns the content of a file that may be compressed. Closing the result closes the file.
func unpack(file *app.Input, name string) (*app.Input, error) {
	buffered := bufio.NewReader(file)
	head, err := buffered.Peek(len(gzipMagic))
	if err != nil && err != io.EOF {
		return nil, err
	}
	if string(head) == gzipMagic {
		unpacked, err := gzip.NewReader(buffered)
		if err != nil {
			return nil, damagedGzipError(name, err)
		}
		return streamOf(gzipReader{unpacked: unpacked, name: name}, file), nil
	}

	// A regular file is returned as it is, because a restore can then read it without keeping it in memory.
	seeker, canSeek := file.ReadCloser.(io.Seeker)
	if !canSeek || file.Size == screen.UnknownTotal {
		return streamOf(buffered, file), nil
	}
	if _, err := seeker.Seek(0, io.SeekStart); err != nil {
		return nil, err
	}
	return file, nil
}

// streamOf returns an input of unknown size that reads content, and closes file.
func streamOf(content io.Reader, file io.Closer) *app.Input {
	type readCloser struct {
		io.Reader
		io.Closer
	}
	return &app.Input{ReadCloser: readCloser{Reader: content, Closer: file}, Size: screen.UnknownTotal}
}

// A gzipReader unpacks a file, and names it in its errors.
type gzipReader struct {
	unpacked *gzip.Reader
	name     string
}

// Read implements io.Reader.
func (r gzipReader) Read(p []byte) (int, error) {
	n, err := r.unpacked.Read(p)
	if err != nil && err != io.EOF {
		return n, damagedGzipError(r.name, err)
	}
	return n, err
}

func damagedGzipError(name string, cause error) error {
	return api.ReasonBadSnapshot.Errorf("%s is compressed, but cannot be unpacked: %v", app.DescribeInput(name), cause).
		AdviseUnchanged("the file is damaged or cut off, so use another copy")
}
