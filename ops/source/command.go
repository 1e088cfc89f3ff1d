package source

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"strings"
	"sync/atomic"
	"time"

	"postraft/dict"
	"postraft/dict/pattern"
)

func (s Source) program() string {
	return strings.Fields(s.what)[0]
}

func (s Source) runCommand(ctx context.Context, typ string, rows *atomic.Int64) (*Reading, error) {
	output, outputWriter := io.Pipe()
	var stderr tailBuffer
	cmdCtx, kill := context.WithCancel(ctx)
	defer kill()
	cmd := exec.CommandContext(cmdCtx, s.program(), strings.Fields(s.what)[1:]...)
	cmd.Stdout = outputWriter
	cmd.Stderr = &stderr
	cmd.WaitDelay = time.Second // A child process that keeps the output open must not block the sync.
	if err := cmd.Start(); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrConfig, err)
	}
	exitCh := make(chan error, 1)
	go func() {
		exitCh <- cmd.Wait()
		outputWriter.Close()
	}()

	content, _, parseErr := pattern.Load(io.TeeReader(output, lineCounter{rows}), typ, dict.SourceOptions{Memory: s.Memory})
	if refusal := s.Memory.Err(); refusal != nil {
		// The output may have no end. Closing it also stops the children of the command.
		kill()
		output.Close()
		<-exitCh
		return nil, refusal
	}
	io.Copy(io.Discard, output) // After a syntax error, the command must still be able to finish.
	exitErr := <-exitCh

	_, looksLikeCSV := errors.AsType[*dict.FormatError](parseErr)
	switch {
	case ctx.Err() != nil:
		return nil, context.Cause(ctx)
	case exitErr != nil:
		reason := cmp.Or(s.hideArguments(lastLine(string(stderr.tail))), "no message on standard error")
		return nil, fmt.Errorf("%s: %w: %s", s.program(), exitErr, reason)
	case looksLikeCSV:
		return nil, fmt.Errorf("%w: output of %s: %w; the command must print postmap source text, with the line %q if it already does",
			ErrData, s.program(), parseErr, dict.TextDirective)
	case parseErr != nil:
		return nil, fmt.Errorf("%w: output of %s: %w", ErrData, s.program(), parseErr)
	}
	return &Reading{Content: content}, nil
}

func lastLine(text string) string {
	text = strings.TrimSpace(text)
	return text[strings.LastIndexByte(text, '\n')+1:]
}

// maxStderr is how much of a command's standard error is kept. Only the last line is reported.
const maxStderr = 4 << 10

// A tailBuffer is an io.Writer that keeps the last maxStderr bytes.
type tailBuffer struct {
	tail []byte
}

func (b *tailBuffer) Write(data []byte) (int, error) {
	b.tail = append(b.tail, data...)
	b.tail = b.tail[max(0, len(b.tail)-maxStderr):]
	return len(data), nil
}

// A lineCounter is an io.Writer that counts the lines written to it.
type lineCounter struct {
	lines *atomic.Int64
}

func (c lineCounter) Write(data []byte) (int, error) {
	c.lines.Add(int64(bytes.Count(data, []byte("\n"))))
	return len(data), nil
}
