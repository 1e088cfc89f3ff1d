package packed_test

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"postraft/dict/base/safefile"
	"postraft/fsm/internal/snapshot"
	"postraft/fsm/packed"
)

// A pass writes or reads a whole file.
type pass func(file *os.File) error

// BenchmarkDigests saves and verifies a file with a million entries, as an automatic backup does. It compares the processor time with that
// of the same steps without digests. The two alternate, so that other load affects both alike. total-ratio must not exceed 1.25, and B/op
// shows that the 55 MB are never in memory a second time.
func BenchmarkDigests(b *testing.B) {
	var builder packed.Builder
	for i := range 1_000_000 {
		builder.Add(fmt.Appendf(nil, "user%07d@example.com", i), fmt.Appendf(nil, "box%07d@store.example.net", i))
	}
	entries, err := builder.Table()
	if err != nil {
		b.Fatal(err)
	}
	var body snapshot.Body
	head := body.Add(entries)
	path := filepath.Join(b.TempDir(), "snapshot")

	var saveWith, saveWithout, verifyWith, verifyWithout time.Duration
	b.ReportAllocs()
	for b.Loop() {
		saveWith += timeSave(b, path, func(file *os.File) error { return snapshot.Write(file, head, nil, &body) })
		verifyWith += timeRead(b, path, verifyWithDigests)
		saveWithout += timeSave(b, path, func(file *os.File) error { return writeWithoutDigests(file, entries) })
		verifyWithout += timeRead(b, path, func(file *os.File) error { return verifyWithoutDigests(file, entries.Len()) })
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

func verifyWithDigests(file *os.File) error {
	in, err := snapshot.NewReader(file)
	if err != nil {
		return err
	}
	var head snapshot.BlocksHead
	if err := in.Head(&head, func(io.Reader) {}); err != nil {
		return err
	}
	return in.VerifyBlocks(head)
}

// The remaining functions write and read the frames of a snapshot: a length, a block and a checksum.
const (
	bufferSize = 64 << 10
	numberLen  = 4
)

func frameSum(length, block []byte) uint32 {
	castagnoli := crc32.MakeTable(crc32.Castagnoli)
	return crc32.Update(crc32.Checksum(length, castagnoli), castagnoli, block)
}

func writeWithoutDigests(file *os.File, entries *packed.Table) error {
	out := bufio.NewWriterSize(file, bufferSize)
	for block := range packed.ReferenceBlocks(entries) {
		length := binary.LittleEndian.AppendUint32(nil, uint32(len(block)))
		out.Write(length)
		out.Write(block)
		out.Write(binary.LittleEndian.AppendUint32(nil, frameSum(length, block)))
	}
	return out.Flush()
}

func verifyWithoutDigests(file *os.File, entries int) error {
	in := bufio.NewReaderSize(file, bufferSize)
	var frame bytes.Buffer
	for entries > 0 {
		frame.Reset()
		if _, err := io.CopyN(&frame, in, numberLen); err != nil {
			return err
		}
		start := bytes.Clone(frame.Bytes())
		length := int64(binary.LittleEndian.Uint32(start))
		frame.Reset()
		if _, err := io.CopyN(&frame, in, length+numberLen); err != nil {
			return err
		}
		block := frame.Bytes()[:length]
		if frameSum(start, block) != binary.LittleEndian.Uint32(frame.Bytes()[length:]) {
			return snapshot.ErrInvalid
		}
		entries -= int(binary.LittleEndian.Uint16(block))
	}
	return nil
}
