package snapshot

import (
	"bytes"
	"encoding/binary"
	"io"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"postraft/dict/safefile"
	"postraft/fsm/internal/wire"
)

// A pass writes or reads a whole file.
type pass func(file *os.File) error

// BenchmarkDigests saves and verifies a file with a million entries, as an automatic backup does. It compares the processor time with
// that of the same steps without digests, as version 1.8 took them. The two alternate, so that other load affects both alike.
func BenchmarkDigests(b *testing.B) {
	var body Body
	head := testHead{Tables: []TableHead{body.AddTable("aliases", aliases(b, 1_000_000))}}
	path := filepath.Join(b.TempDir(), "snapshot")

	var saveWith, saveWithout, verifyWith, verifyWithout time.Duration
	b.ReportAllocs()
	for b.Loop() {
		saveWith += timeSave(b, path, func(file *os.File) error { return Write(file, head, nil, &body) })
		verifyWith += timeRead(b, path, func(file *os.File) error {
			r, head := readHead(b, file)
			return r.VerifyTables(head.Tables)
		})
		saveWithout += timeSave(b, path, func(file *os.File) error { return writeWithoutDigests(file, head, &body) })
		verifyWithout += timeRead(b, path, func(file *os.File) error {
			r, head := readHead(b, file)
			return verifyWithoutDigests(r, head.Tables[0].Entries.Count)
		})
	}

	report := func(step string, with, without time.Duration) {
		b.ReportMetric(float64(with.Milliseconds())/float64(b.N), step+"-ms")
		b.ReportMetric(float64(with)/float64(without), step+"-ratio")
	}
	report("save", saveWith, saveWithout)
	report("verify", verifyWith, verifyWithout)
	report("total", saveWith+verifyWith, saveWithout+verifyWithout)
}

func timeSave(b *testing.B, path string, write pass) time.Duration {
	before := processorTime(b)
	if err := safefile.WriteFunc(path, safefile.Options{IfExists: safefile.Overwrite}, write); err != nil {
		b.Fatal(err)
	}
	return processorTime(b) - before
}

func timeRead(b *testing.B, path string, read pass) time.Duration {
	before := processorTime(b)
	file, err := os.Open(path)
	if err != nil {
		b.Fatal(err)
	}
	defer file.Close()
	if err := read(file); err != nil {
		b.Fatal(err)
	}
	return processorTime(b) - before
}

func processorTime(b *testing.B) time.Duration {
	var usage syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &usage); err != nil {
		b.Fatal(err)
	}
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

func writeWithoutDigests(out io.Writer, head testHead, body *Body) error {
	w := NewWriter(out)
	w.head(wire.JSON(head), func(func([]byte)) {})
	for block := range body.Blocks() {
		w.frame(encodeLength(len(block)), block)
	}
	return w.Flush()
}

func verifyWithoutDigests(r *Reader, entries int) error {
	var frame bytes.Buffer
	for entries > 0 {
		frame.Reset()
		if _, err := io.CopyN(&frame, r.in, numberLen); err != nil {
			return err
		}
		start := bytes.Clone(frame.Bytes())
		length := int64(binary.LittleEndian.Uint32(start))
		frame.Reset()
		if _, err := io.CopyN(&frame, r.in, length+numberLen); err != nil {
			return err
		}
		block := frame.Bytes()[:length]
		if frameSum(start, block) != binary.LittleEndian.Uint32(frame.Bytes()[length:]) {
			return ErrInvalid
		}
		entries -= int(binary.LittleEndian.Uint16(block))
	}
	return nil
}
