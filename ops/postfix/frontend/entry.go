package frontend

// This file reads an entry of master.cf in the same way as master(8) and the front end, which is the program postraft_proxymap:
//
//	proxymap unix - - n - 1 postraft_proxymap -n proxymap --passthrough proxymap-local --standby

import (
	"cmp"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/maincf"
	"postraft/ops/api"
	"postraft/ops/host/fsutil"
	"postraft/proxy/master"
)

// DefaultDataDir is the data directory of an agent or a front end that is given none.
const DefaultDataDir = "/var/lib/postraft"

// The front end takes a directory from these variables unless its entry has the option.
const (
	runDirVariable  = "POSTRAFT_RUN_DIR"
	dataDirVariable = "POSTRAFT_DATA_DIR"
)

// IsProgram reports whether a command of master.cf is the front end, under any of its names.
func IsProgram(command string) bool {
	return slices.Contains([]string{master.Program, master.FormerProgram, master.DamagedProgram}, path.Base(command))
}

// ParseEntry returns the options with which master(8) starts the front end of an entry, or the error with which that exits.
func ParseEntry(entry maincf.Service) (master.Options, error) {
	argv := slices.Concat([]string{entry.Command, "-n", entry.Name, "-t", entry.Type}, entry.Arguments)
	options, err := master.ParseArgs(argv, "run-dir", "data-dir", "passthrough")
	if err != nil {
		return master.Options{}, err
	}
	stock, hasPassthrough := options.LongOptions["passthrough"]
	if hasPassthrough && (stock == "" || strings.Contains(stock, "/") || stock == options.Name) {
		return master.Options{}, fmt.Errorf("--passthrough %s must name another service, and differ from -n", stock)
	}
	return options, nil
}

// service returns the entry with which master(8) provides the socket of a service.
func (in Instance) service(name string) (entry maincf.Service, exists bool) {
	entry, exists = in.Master.Find(name + "/unix")
	return entry, exists && !in.IsDisabled(name)
}

// IsDisabled reports whether master_service_disable matches a service of the type unix.
func (in Instance) IsDisabled(name string) bool {
	for _, pattern := range maincf.ParseMatchList(in.Value("master_service_disable")) {
		matches := func(form string) bool { return strings.EqualFold(form, pattern.Text) }
		if slices.ContainsFunc([]string{"unix", name + "/unix", name + ".unix"}, matches) {
			return !pattern.IsNegated
		}
	}
	return false
}

// lacksProgram reports whether master(8) certainly cannot run a command. Where daemon_directory is not visible, nothing is certain.
func (in Instance) lacksProgram(command string) bool {
	const anybodyMayExecute = 0o111
	daemons := in.Value("daemon_directory")
	program := daemons + "/" + command // master(8) does this even to an absolute path.
	info, err := os.Stat(program)
	if err != nil {
		return fsutil.IsMissing(program) && !fsutil.IsMissing(daemons)
	}
	return info.IsDir() || info.Size() == 0 || info.Mode()&anybodyMayExecute == 0
}

// isWriteService reports whether a front end accepts updates. It then serves the tables of proxy_write_maps instead of proxy_read_maps.
func (in Instance) isWriteService(options master.Options) bool {
	override, _ := options.Parameter("proxywrite_service_name")
	return options.Name == cmp.Or(override, in.Value("proxywrite_service_name"))
}

// passthroughFault says why a front end cannot pass lookups through to the stock proxymap(8). It returns "" if it can.
func (in Instance) passthroughFault(options master.Options, need Need) string {
	name := options.LongOptions["passthrough"]
	if name == "" {
		return fmt.Sprintf("the service %s in master.cf lacks --passthrough, which Postfix's other proxy: tables need", need.Service)
	}
	if entry, _ := in.service(name); hasSplitName(entry) {
		return fmt.Sprintf("the service %s in master.cf has an option -o between -n and its value, which %s(8) refuses", name, stockProgram)
	}
	if !in.IsStockService(name, need) {
		return fmt.Sprintf(`the service %s passes Postfix's other proxy: tables to %s, but master.cf has no such service that runs "%s -n %s"`,
			need.Service, name, stockProgram, need.usualName())
	}
	return ""
}

// IsStockService reports whether a service runs the stock proxymap(8) for a need. That program exits unless its name, or the one after
// the option -n, says whether it reads or writes.
func (in Instance) IsStockService(name string, need Need) bool {
	entry, exists := in.service(name)
	if !exists || entry.Private == "n" || path.Base(entry.Command) != stockProgram {
		return false
	}
	options, err := master.ParseArgs(slices.Concat([]string{entry.Command, "-n", name}, entry.Arguments))
	if err != nil || options.Standby || hasSplitName(entry) { // ParseArgs accepts these two, but the stock program does not.
		return false
	}
	return options.Name == need.usualName() || options.Name == in.Value(need.Parameter())
}

// hasSplitName reports whether an entry has "-n -o name=value proxymap", which is what "postconf -P" makes of "-n proxymap".
func hasSplitName(entry maincf.Service) bool {
	for i := 1; i < len(entry.Arguments); i++ {
		if entry.Arguments[i-1] == "-n" && entry.Arguments[i] == "-o" {
			return true
		}
	}
	return false
}

// runDirOf returns the directory in which a front end looks for the agent, or "" if that is not known.
func (in Instance) runDirOf(options master.Options) string {
	return in.directory(options.LongOptions["run-dir"], runDirVariable, api.DefaultRunDir)
}

// dataDirOf returns the directory in which a front end looks for the agent's copy of the tables, or "" if that is not known.
func (in Instance) dataDirOf(options master.Options) string {
	return in.directory(options.LongOptions["data-dir"], dataDirVariable, DefaultDataDir)
}

// directory returns the absolute path in an option, or else in an environment variable, or else the default.
func (in Instance) directory(option, variable, defaultDir string) string {
	imported, isKnown := in.importedValue(variable)
	if option == "" && !isKnown {
		return ""
	}
	dir := cmp.Or(option, imported, defaultDir)
	if !filepath.IsAbs(dir) {
		return filepath.Join(in.Value("queue_directory"), dir) // The daemons run there.
	}
	return filepath.Clean(dir)
}

// importedValue returns the value of an environment variable in Postfix's daemons. They have only the variables in import_environment. One
// that is listed without a value is inherited from whoever has started Postfix, and so is not known.
func (in Instance) importedValue(variable string) (value string, isKnown bool) {
	for _, word := range slices.Backward(dict.Words(in.Value("import_environment"))) {
		name, value, hasValue := strings.Cut(dict.Unbrace(word), "=")
		if strings.TrimSpace(name) == variable {
			return strings.TrimSpace(value), hasValue
		}
	}
	return "", true
}

// Parameter returns the parameter of main.cf that has the name of the service.
func (n Need) Parameter() string {
	return n.usualName() + "_service_name"
}

// usualName returns the default of Parameter.
func (n Need) usualName() string {
	if n.IsWrite {
		return "proxywrite"
	}
	return "proxymap"
}
