package adopt

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"postraft/ops/internal/relay/adopted"
	"postraft/proxy/master"
)

func (s service) isFrontEnd() bool {
	return adopted.IsFrontEnd(s.command())
}

func (s *Settings) daemonPath(name string) string {
	return filepath.Join(s.Value("daemon_directory"), name)
}

func (s *Settings) hasDaemon(name string) bool {
	_, err := os.Stat(s.daemonPath(name))
	return err == nil
}

// frontEnd returns the command for new lines of master.cf. An installation by hand may have only the former name.
func (s *Settings) frontEnd() string {
	if !s.hasDaemon(master.Program) && s.hasDaemon(master.FormerProgram) {
		return master.FormerProgram
	}
	return master.Program
}

// FrontEndNotes says what is wrong with the name or the installation of the front end, once the steps are carried out.
func (s *Settings) FrontEndNotes(steps *Steps) (notes []string) {
	for _, name := range []string{master.FormerProgram, master.DamagedProgram} {
		if slices.ContainsFunc(s.services, func(v service) bool { return v.command() == name }) {
			notes = append(notes, master.RenameAdvice(s.dir(), name))
		}
	}
	switch program := s.daemonPath(master.Program); {
	case s.hasDaemon(master.Program) || len(steps.FrontEnd)+len(notes) == 0:
	case s.hasDaemon(master.FormerProgram):
		notes = append(notes, fmt.Sprintf("the front end is installed only as %s, a name that postfix upgrade-configuration corrupts; "+
			"first run: ln -s %[1]s %s", master.FormerProgram, Quote(program)))
	default:
		notes = append(notes, program+" is missing: install it before the change, with the package or make install")
	}
	return notes
}
