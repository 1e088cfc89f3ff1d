package main

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
)

// mysqlTableFile is Postfix's configuration of one table. Its arguments are the server's socket and the table's name.
const mysqlTableFile = `hosts = unix:%s
user = postfix
dbname = mail
query = SELECT value FROM %s WHERE name = '%%s'
`

// hasMariaDB reports whether the server, its client and Postfix's driver for it are installed.
func hasMariaDB() bool {
	if _, err := exec.LookPath("mariadb"); err != nil {
		return false
	}
	_, err := exec.LookPath("mariadbd")
	return err == nil && hasTableType("mysql")
}

func hasTableType(name string) bool {
	types, _ := exec.Command("postconf", "-m").Output() // Without Postfix, there are none.
	return strings.Contains("\n"+string(types), "\n"+name+"\n")
}

// startMariaDB starts a server with the mailTables. It returns the prefix of their names for Postfix.
func (b *bench) startMariaDB() (tablePrefix string, err error) {
	socket := b.path("mysql.sock")
	dataDir := b.path("mysql")
	if err := os.Mkdir(dataDir, 0o700); err != nil {
		return "", err
	}
	_, err = b.start("mariadb", "mariadbd", "--no-defaults", "--datadir", dataDir, "--socket", socket, "--user", "root",
		"--skip-networking", "--skip-grant-tables")
	if err != nil {
		return "", err
	}
	execute := func(statement string) error {
		return b.command("mariadb", "--no-defaults", "--socket", socket, "--execute", statement)
	}
	if err := b.waitFor("MariaDB", func() error { return execute("CREATE DATABASE mail") }); err != nil {
		return "", err
	}

	for name := range mailTables() {
		err := execute(fmt.Sprintf("USE mail; CREATE TABLE %s (name VARCHAR(100) PRIMARY KEY, value VARCHAR(100)) CHARSET utf8mb4; "+
			"LOAD DATA INFILE '%s' INTO TABLE %[1]s FIELDS TERMINATED BY ' '", name, b.path(name)))
		if err != nil {
			return "", err
		}
		if err := os.WriteFile(b.path("sql-"+name), fmt.Appendf(nil, mysqlTableFile, socket, name), 0o644); err != nil {
			return "", err
		}
	}
	return "proxy:mysql:" + b.path("sql-"), nil
}
