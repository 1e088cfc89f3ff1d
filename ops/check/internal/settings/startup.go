package settings

// master(8) accepts many entries of master.cf with which the daemon then exits, at its start or at its first request. "postfix check" does
// not notice, and the service is dead until somebody reads the log. This file has the demands that each daemon makes on its entry. They
// follow from the entry alone, so they also apply to a checkout.

import (
	"cmp"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"postraft/dict/maincf"
	"postraft/ops/check/internal/findings"
	"postraft/ops/postfix/frontend"
	"postraft/ops/route/conf"
	"postraft/proxy/master"
)

// A fault says why a daemon exits, and what to do. The zero value means that it does not.
type fault struct {
	why  string // completes "the service NAME cannot work, because"
	hint string
}

func (f fault) exists() bool {
	return f.why != ""
}

// The daemons of Postfix, by what they demand (the arguments of single_server_main and its relatives).
var (
	solitaryDaemons   = strings.Fields("anvil oqmgr pickup postlogd postscreen qmgr scache tlsmgr verify")
	unlimitedDaemons  = strings.Fields("bounce cleanup dnsblog flush tlsproxy")
	privilegedDaemons = strings.Fields("local pipe spawn virtual")
	otherDaemons      = strings.Fields("discard error lmtp proxymap qmqpd showq smtp smtpd trivial-rewrite")
)

// startupFault returns why the daemon of an entry exits. It knows nothing about other programs than those of Postfix and postraft.
func startupFault(service maincf.Service, config *conf.Config) fault {
	daemon := path.Base(service.Command)
	if daemon == master.Program || daemon == master.FormerProgram {
		return frontEndFault(service)
	}
	if !slices.Contains(slices.Concat(solitaryDaemons, unlimitedDaemons, privilegedDaemons, otherDaemons), daemon) {
		return fault{}
	}
	if found := columnFault(service, config); found.exists() {
		return found
	}
	operands, found := splitOptions(service.Arguments)
	if found.exists() {
		return found
	}
	return operandFault(daemon, operands, config)
}

func frontEndFault(service maincf.Service) fault {
	if _, err := frontend.ParseEntry(service); err != nil {
		return fault{why: "the front end refuses its entry: " + err.Error(), hint: "see postraft-proxymap(8) for its options"}
	}
	return fault{}
}

// columnFault checks the type, the privileges and the process limit.
func columnFault(service maincf.Service, config *conf.Config) fault {
	daemon := path.Base(service.Command)
	limit := service.ProcessLimit
	if limit == "-" {
		limit = config.Value("default_process_limit")
	}
	processes, _ := strconv.Atoi(limit) // A limit that is no number has been reported.
	types := serviceTypesOf(daemon)

	switch {
	case !slices.Contains(types, service.Type):
		return fault{why: daemon + "(8) does not support the type " + service.Type, hint: "use the type " + types[0]}
	case slices.Contains(privilegedDaemons, daemon) && service.Unprivileged != "n":
		return fault{why: daemon + "(8) must run with privileges", hint: "write n in the fourth column, unpriv"}
	case slices.Contains(solitaryDaemons, daemon) && processes != 1:
		return fault{why: daemon + "(8) requires a process limit of 1", hint: "write 1 in the seventh column, maxproc"}
	case slices.Contains(unlimitedDaemons, daemon) && processes != 0:
		return fault{why: daemon + "(8) requires a process limit of 0", hint: "write 0 in the seventh column, maxproc"}
	default:
		return fault{}
	}
}

// serviceTypesOf returns the types of service that a daemon can serve, the usual one first.
func serviceTypesOf(daemon string) []string {
	switch daemon {
	case "postlogd":
		return []string{conf.TypeDatagram}
	case "oqmgr", "pickup", "qmgr":
		return []string{conf.TypeUnix, conf.TypeFIFO, conf.TypePass}
	case "postscreen", "qmqpd", "smtpd":
		return []string{conf.TypeInet, conf.TypeUnix, conf.TypePass}
	default:
		return []string{conf.TypeUnix, conf.TypeInet, conf.TypePass}
	}
}

// The letters of the options that all daemons take (single_server.c).
const (
	optionsWithoutValue = "cdDlSuvVz"
	optionsWithValue    = "imnorst"
)

// spaceHint is the advice for the usual cause of a stray argument.
const spaceHint = "write -o name=value without white space, or -o { name = value }"

// nameValue matches the value of a valid option -o.
var nameValue = regexp.MustCompile(`^\s*[^\s=]+\s*=`)

// splitOptions checks the options at the start of the arguments as getopt(3) reads them, and returns the arguments that follow.
func splitOptions(arguments []string) (operands []string, found fault) {
	for len(arguments) > 0 && strings.HasPrefix(arguments[0], "-") && arguments[0] != "-" {
		option := arguments[0]
		arguments = arguments[1:]
		if option == "--" {
			break
		}
		rest := strings.TrimLeft(option[1:], optionsWithoutValue)
		if rest == "" {
			continue
		}

		letter := rest[:1]
		value := rest[1:]
		switch {
		case !strings.Contains(optionsWithValue, letter):
			return nil, fault{why: fmt.Sprintf("its daemon has no option %q", findings.Shorten(option)), hint: "correct or remove it"}
		case value == "" && len(arguments) == 0:
			return nil, fault{why: "its option -" + letter + " has no value", hint: "add the value, or remove the option"}
		case value == "":
			value = arguments[0]
			arguments = arguments[1:]
		}
		if letter == "o" && !nameValue.MatchString(value) {
			return nil, fault{why: fmt.Sprintf("%q after -o is not name=value", findings.Shorten(value)), hint: spaceHint}
		}
	}
	return arguments, fault{}
}

// operandFault checks the arguments after the options. Only the daemons that run a command, and the SMTP client, take any.
func operandFault(daemon string, operands []string, config *conf.Config) fault {
	switch daemon {
	case "pipe", "spawn":
		return commandFault(daemon, operands, config)
	case "postscreen":
		return fault{} // It ignores them.
	}
	for _, operand := range operands {
		flags, isFlags := strings.CutPrefix(operand, "flags=")
		isValid := isFlags && (daemon == "smtp" || daemon == "lmtp") && strings.Trim(flags, "DORX") == ""
		if !isValid {
			return fault{why: fmt.Sprintf("%s(8) does not take the argument %q", daemon, findings.Shorten(operand)), hint: spaceHint}
		}
	}
	return fault{}
}

// pipeAttributes are those that pipe(8) takes besides user= and argv=.
var pipeAttributes = strings.Fields("chroot directory eol flags null_sender size")

// commandFault checks the attributes of pipe(8) or spawn(8). All that follows argv= belongs to the command.
func commandFault(daemon string, operands []string, config *conf.Config) fault {
	manual := "see " + daemon + "(8) for the attributes"
	hasUser := false
	for _, operand := range operands {
		name, value, hasValue := strings.Cut(operand, "=")
		name = strings.ToLower(name)
		isKnown := name == "user" || name == "argv" || daemon == "pipe" && slices.Contains(pipeAttributes, name)
		switch {
		case !hasValue || !isKnown:
			return fault{why: fmt.Sprintf("%s(8) does not take the argument %q", daemon, findings.Shorten(operand)), hint: manual}
		case name == "flags" && strings.Trim(value, "BDFORX.>hqu") != "":
			return fault{why: fmt.Sprintf("%q has an unknown flag", findings.Shorten(operand)), hint: manual}
		case name == "user" && isPrivilegedAccount(value, config):
			return fault{why: daemon + "(8) runs no command as " + findings.Shorten(value), hint: "give the command an account of its own"}
		case name == "user":
			hasUser = true
		case name == "argv" && hasUser:
			return fault{}
		case name == "argv":
			return fault{why: "it has no user= before argv=", hint: "name the account that runs the command"}
		}
	}
	return fault{why: "it has no argv=", hint: "name the command, as the last attribute"}
}

// isPrivilegedAccount reports whether a value of the form user or user:group names root or the owner of Postfix.
func isPrivilegedAccount(account string, config *conf.Config) bool {
	user, group, _ := strings.Cut(account, ":")
	owner := cmp.Or(config.Value("mail_owner"), "postfix")
	return user == "root" || user == owner || group == "root" || group == owner
}
