package maincf

// A logical line of master.cf describes a service with eight columns, of which the last is the command. The arguments of the command
// follow. White space between braces does not end an argument:
//
//	submission inet n - y - - smtpd -o smtpd_tls_security_level=encrypt -o { smtpd_client_restrictions = permit_mynetworks, reject }

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"postraft/dict"
)

// columns is the number of fields with which each service starts.
const columns = 8

// optionsWithValue has the letters of the options after which a daemon expects a value (single_server.c).
const optionsWithValue = "imnost"

var (
	serviceTypes = []string{"inet", "unix", "unix-dgram", "fifo", "pass"}

	validFlag         = regexp.MustCompile(`^[-yn]$`)
	validWakeup       = regexp.MustCompile(`^(-|[0-9]*)\??$`)
	validProcessLimit = regexp.MustCompile(`^(-|[0-9]+)$`)
)

// A Service is one entry of master.cf. Its columns are as written, so "-" stands for the default; see master(5).
type Service struct {
	Name         string
	Type         string
	Private      string
	Unprivileged string
	Chroot       string
	Wakeup       string
	ProcessLimit string
	Command      string

	Arguments []string     // all that follows the command, without the braces around an argument
	Options   []Assignment // the options -o among those that the daemon accepts, in order

	Line  int   // on which the entry starts
	Words Words // all of the entry
}

// String returns the service in the form name/type, as "postconf -M" takes it.
func (s Service) String() string {
	return s.Name + "/" + s.Type
}

// Find returns the option that gives a parameter its value for the service.
func (s Service) Find(name string) (option Assignment, isSet bool) {
	return findLast(s.Options, name)
}

// A Master is the content of master.cf.
type Master struct {
	Services []Service // in order; of several with one name and type, Postfix uses the last
	Faults   []*Error  // the other entries, each of which keeps master(8) from starting or reloading
}

// ParseMaster parses the text of master.cf. file is its name, for errors and assignments.
func ParseMaster(file, text string) Master {
	var master Master
	lines, _ := splitLines(text)
	for _, line := range lines {
		service, err := parseService(file, text, line)
		if err != nil {
			if lookalike := dict.Lookalike([]byte(line.words.join(text))); lookalike != "" {
				err = fmt.Errorf("%w; Postfix takes its %s for part of a word", err, lookalike)
			}
			master.Faults = append(master.Faults, &Error{File: file, Line: line.number, Err: err})
			continue
		}
		master.Services = append(master.Services, service)
	}
	return master
}

// Find returns the service with the given name/type.
func (m Master) Find(name string) (service Service, exists bool) {
	for _, service := range slices.Backward(m.Services) {
		if service.String() == name {
			return service, true
		}
	}
	return Service{}, false
}

func parseService(file, text string, line logicalLine) (Service, error) {
	if len(line.words) < columns {
		return Service{}, errors.New("the entry has too few fields")
	}
	column := line.words[:columns].In(text)
	service := Service{
		Name:         column[0],
		Type:         column[1],
		Private:      column[2],
		Unprivileged: column[3],
		Chroot:       column[4],
		Wakeup:       column[5],
		ProcessLimit: column[6],
		Command:      column[7],
		Line:         line.number,
		Words:        line.words,
	}
	if err := service.checkColumns(); err != nil {
		return Service{}, err
	}

	arguments := groupArguments(text, line.words[columns:])
	for _, argument := range arguments {
		content, ok := withoutBraces(text, argument)
		if !ok {
			return Service{}, errors.New("the entry has an argument that starts with a brace, but does not end with the matching one")
		}
		service.Arguments = append(service.Arguments, content.join(text))
	}
	for _, option := range parseOptions(text, arguments) {
		option.Service = service.String()
		option.File = file
		option.Line = line.number
		service.Options = append(service.Options, option)
	}
	return service, nil
}

// checkColumns returns the reason for which master(8) or postconf(1) refuses the service (master_ent.c, postconf_master.c).
func (s Service) checkColumns() error {
	switch {
	case !slices.Contains(serviceTypes, s.Type):
		return errors.New("the entry has an unknown service type")
	case !validFlag.MatchString(s.Private), !validFlag.MatchString(s.Unprivileged), !validFlag.MatchString(s.Chroot):
		return errors.New("the entry has a flag other than y, n or -")
	case s.Type == "inet" && s.Private != "n":
		return errors.New("the entry makes a service of type inet private")
	case !validWakeup.MatchString(s.Wakeup):
		return errors.New("the entry has a wakeup time that is not a number of seconds")
	case !validProcessLimit.MatchString(s.ProcessLimit):
		return errors.New("the entry has a process limit that is not a number")
	default:
		return nil
	}
}

// groupArguments returns the words of each argument. An argument continues while one of its braces is open (mystrtok.c).
func groupArguments(text string, words Words) []Words {
	var arguments []Words
	depth := 0
	for _, word := range words {
		if depth == 0 {
			arguments = append(arguments, nil)
		}
		last := len(arguments) - 1
		arguments[last] = append(arguments[last], word)
		for _, c := range text[word.From:word.To] {
			if c == '{' {
				depth++
			} else if c == '}' && depth > 0 {
				depth--
			}
		}
	}
	return arguments
}

// withoutBraces returns the content of an argument. It fails if only the opening brace is in its place (extpar.c).
func withoutBraces(text string, argument Words) (content Words, ok bool) {
	extent := argument.Extent()
	if text[extent.From] != '{' {
		return argument, true
	}
	joined := argument.join(text)
	isClosed := strings.HasSuffix(joined, "}") && strings.Count(joined, "{") == strings.Count(joined, "}")
	return argument.between(extent.From+1, extent.To-1), isClosed
}

// parseOptions returns the assignments of the options -o. Like getopt(3), it stops at the first argument that is neither an option nor
// the value of one, so "-oi" in the command of a pipe(8) service does not count.
//
// "postconf -P" does not know that other options have values too, and writes "-n -o name=value proxymap". Like postconf(1) and the front
// end, parseOptions finds the option -o in that place.
func parseOptions(text string, arguments []Words) []Assignment {
	var options []Assignment
	awaitsValue := false // The next argument without a hyphen is the value of an earlier option.
	for len(arguments) > 0 {
		flags := arguments[0]
		arguments = arguments[1:]
		written := flags.join(text)
		isOption := strings.HasPrefix(written, "-")
		if !isOption && awaitsValue {
			awaitsValue = false
			continue
		}
		if !isOption || written == "--" {
			break
		}
		// Only the front end has long options. It takes no operands, so any of them may be assumed to have a value.
		if written == "-n" || strings.HasPrefix(written, "--") {
			awaitsValue = true
			continue
		}

		index := strings.IndexAny(written, optionsWithValue)
		if index < 0 {
			continue
		}
		letterAt := flags.Extent().From + index
		whole := flags
		if index > 1 {
			whole = flags.between(letterAt, len(text)) // Other options precede this one, as in "-vo".
		}
		value := flags.between(letterAt+1, len(text))
		if len(value) == 0 && len(arguments) > 0 {
			value = arguments[0]
			arguments = arguments[1:]
			whole = slices.Concat(whole, value)
		}
		if written[index] != 'o' || len(value) == 0 {
			continue
		}

		content, _ := withoutBraces(text, value)
		if option, ok := parseAssignment(text, content); ok {
			option.Words = whole
			option.Argument = value.Extent()
			options = append(options, option)
		}
	}
	return options
}
