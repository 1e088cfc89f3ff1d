package main

// A figure means little without the machine that it was measured on. This file describes the processor, and the programs that postraft is
// compared with.

import (
	"os"
	"os/exec"
	"strings"
)

func processorModel() string {
	info, _ := os.ReadFile("/proc/cpuinfo") // Other systems lack the file.
	for line := range strings.Lines(string(info)) {
		name, value, _ := strings.Cut(line, ":")
		if strings.TrimSpace(name) == "model name" {
			return strings.TrimSpace(value)
		}
	}
	return "unknown model"
}

// peerVersions returns a line with the version of each installed program that postraft is compared with.
func peerVersions() string {
	var lines strings.Builder
	for _, command := range [][]string{{"postconf", "-d", "mail_version"}, {"mariadbd", "--version"}, {"etcd", "--version"}} {
		out, err := exec.Command(command[0], command[1:]...).Output()
		if err != nil {
			continue // The scenarios say what they leave out.
		}
		firstLine, _, _ := strings.Cut(string(out), "\n")
		lines.WriteString(firstLine + "\n")
	}
	return lines.String()
}
