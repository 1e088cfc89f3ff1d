package master

import (
	"fmt"
	"io"
	"path"
	"slices"
	"strings"

	"github.com/spf13/pflag"
)

// A Parameter is one -o name=value in master.cf.
type Parameter struct{ Name, Value string }

// Options are the command-line options that master(8) gives to all Postfix daemons, without those that have no effect
// here, and our own.
type Options struct {
	Program string // argv[0]
	Name    string // -n: name of the service; default: last component of Program
	Sockets int    // -s: number of listening sockets, from descriptor 6 on

	Unprivileged bool // -u: change to the user mail_owner after the start
	Chroot       bool // -c: change the root directory to queue_directory
	Verbose      bool // -v: log each request
	Standby      bool // --standby: answer from the standby copy while the agent is down

	Parameters  []Parameter       // -o, in the given order; the last one with a name is valid
	LongOptions map[string]string // our own options that were given
}

// Parameter returns the value of a main.cf parameter if it was given with -o.
func (o *Options) Parameter(name string) (value string, ok bool) {
	for _, p := range o.Parameters {
		if p.Name == name {
			value, ok = p.Value, true
		}
	}
	return value, ok
}

// Process returns the name of the program for logs: the last component of its path.
func (o *Options) Process() string { return path.Base(o.Program) }

const maxSockets = 64

// ParseArgs parses argv as it comes from master(8). own are the names of the program's long options that take a
// value. Unlike Postfix's daemons, it accepts options -o between -n or a long option and its value.
func ParseArgs(argv []string, own ...string) (Options, error) {
	if len(argv) == 0 {
		return Options{}, fmt.Errorf("parse arguments: no program name")
	}
	o := Options{Program: argv[0], LongOptions: map[string]string{}}
	flags := pflag.NewFlagSet(o.Process(), pflag.ContinueOnError)
	flags.SetOutput(io.Discard)
	flags.SetInterspersed(false)
	flags.StringVarP(&o.Name, "n", "n", o.Process(), "")
	flags.IntVarP(&o.Sockets, "s", "s", 1, "")
	flags.BoolVarP(&o.Unprivileged, "u", "u", false, "")
	flags.BoolVarP(&o.Chroot, "c", "c", false, "")
	flags.BoolVar(&o.Standby, "standby", false, "")
	typ := flags.StringP("t", "t", "unix", "")
	verbosity := flags.CountP("v", "v", "")
	parameters := flags.StringArrayP("o", "o", nil, "")
	for _, name := range []string{"d", "D", "l", "V", "z"} { // accepted without effect
		flags.CountP(name, name, "")
	}
	for _, name := range []string{"i", "m"} { // max_idle and max_use, without effect
		flags.UintP(name, name, 0, "")
	}
	for _, name := range own {
		flags.String(name, "", "")
	}
	if err := flags.Parse(rejoinValues(argv[1:], own)); err != nil {
		return o, fmt.Errorf("parse arguments: %w", err)
	}
	if flags.NArg() > 0 {
		return o, fmt.Errorf("unexpected argument %q", flags.Arg(0))
	}
	if o.Sockets < 1 || o.Sockets > maxSockets {
		return o, fmt.Errorf("option -s %d: want 1 to %d sockets", o.Sockets, maxSockets)
	}
	if *typ != "unix" && *typ != "inet" {
		return o, fmt.Errorf("service type %q cannot be served: use unix", *typ)
	}
	o.Verbose = *verbosity > 0
	for _, p := range *parameters {
		name, value, ok := strings.Cut(p, "=")
		name = strings.TrimSpace(name)
		if !ok || name == "" || strings.ContainsAny(name, " \t") {
			return o, fmt.Errorf("option -o %q: want name=value", p)
		}
		o.Parameters = append(o.Parameters, Parameter{name, strings.TrimSpace(value)})
	}
	for _, name := range own {
		if f := flags.Lookup(name); f.Changed {
			o.LongOptions[name] = f.Value.String()
		}
	}
	return o, nil
}

// rejoinValues moves -n and the given long options next to their values again. "postconf -P" inserts its option before the first argument
// without a hyphen, and so turns "-n proxymap" into "-n -o name=value proxymap". The result for that is "-o name=value -n proxymap".
func rejoinValues(args, longOptions []string) []string {
	args = slices.Clone(args)
	for i := 0; i+2 < len(args); i++ {
		name, isLong := strings.CutPrefix(args[i], "--")
		needsValue := args[i] == "-n" || isLong && slices.Contains(longOptions, name)
		if needsValue && args[i+1] == "-o" {
			copy(args[i:], []string{"-o", args[i+2], args[i]})
		}
	}
	return args
}
