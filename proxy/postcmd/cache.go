package postcmd

// Starting postconf(1) takes about 10 ms of processor time, and independent steps of one task ask it the same questions. A migration of 20
// tables, for example, would run "postconf -d" and "postconf -x" 30 times. This file lets such steps share the output.
//
// Invariant: output is reused only if the program, the name of the host, and the texts of main.cf and master.cf are the same as when
// postconf printed it. A failure is never reused.

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"
)

// maxOutputAge limits how long the cache can miss a change of something else that postconf reads, such as a shared library.
const maxOutputAge = 10 * time.Second

// An outputCache has the latest output of each postconf command line.
type outputCache struct {
	mu      sync.Mutex
	outputs map[string]cachedOutput
}

type cachedOutput struct {
	stdout    string
	stderr    string
	inputs    postconfInputs
	printedAt time.Time
}

// postconfInputs are what the output of postconf depends on, apart from its arguments. Equal values mean that nothing has changed.
type postconfInputs struct {
	program  string // its size and modification time
	hostname string
	mainCF   string
	masterCF string
}

type cacheKey struct{}

// WithCache returns a context under which this package does not repeat a question to postconf(1) whose answer cannot have changed.
func WithCache(ctx context.Context) context.Context {
	return context.WithValue(ctx, cacheKey{}, &outputCache{outputs: map[string]cachedOutput{}})
}

// isCacheable reports whether the arguments of postconf only ask for defaults (-d) or for expanded values (-x).
func isCacheable(args []string) bool {
	return len(args) > 0 && (args[0] == "-d" || args[0] == "-x")
}

// runPostconf writes the output of postconf to out, and returns its standard error. It starts the program unless the cache has the output.
func (c *outputCache) runPostconf(ctx context.Context, program, configDir string, out io.Writer, args []string) (string, error) {
	commandLine := fmt.Sprintf("%q %q", program, args)
	inputs := readInputs(program, configDir)
	if cached, ok := c.get(commandLine, inputs); ok && ctx.Err() == nil {
		_, err := io.WriteString(out, cached.stdout)
		return cached.stderr, err
	}

	var stdout strings.Builder
	stderr, err := runProgram(ctx, program, nil, io.MultiWriter(out, &stdout), args)

	// If a file was edited while postconf ran, nobody knows which version it has read.
	if err == nil && readInputs(program, configDir) == inputs {
		c.put(commandLine, cachedOutput{stdout: stdout.String(), stderr: stderr, inputs: inputs, printedAt: time.Now()})
	}
	return stderr, err
}

func (c *outputCache) get(commandLine string, inputs postconfInputs) (output cachedOutput, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	output, ok = c.outputs[commandLine]
	return output, ok && output.inputs == inputs && time.Since(output.printedAt) < maxOutputAge
}

func (c *outputCache) put(commandLine string, output cachedOutput) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.outputs[commandLine] = output
}

// readInputs returns the present inputs of postconf. An input that cannot be read is empty, and postconf reports that if it matters.
func readInputs(program, configDir string) postconfInputs {
	hostname, _ := os.Hostname()
	mainCF, _ := os.ReadFile(filepath.Join(configDir, "main.cf"))
	masterCF, _ := os.ReadFile(filepath.Join(configDir, "master.cf"))
	inputs := postconfInputs{hostname: hostname, mainCF: string(mainCF), masterCF: string(masterCF)}
	if info, err := os.Stat(program); err == nil {
		inputs.program = fmt.Sprint(info.Size(), info.ModTime().UnixNano())
	}
	return inputs
}
