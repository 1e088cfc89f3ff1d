package main

import (
	"fmt"
	"os"
	"os/exec"
	"strings"

	"postraft/cmd/internal/kit"
	"postraft/cmd/internal/kit/sqlkit"
	"postraft/ops/opstest/servertest"
)

// mysqlTableFile is Postfix's configuration of one table. Its arguments are the server's socket and the table's name.
const mysqlTableFile = `hosts = unix:%s
user = postfix
dbname = mail
query = SELECT value FROM %s WHERE name = '%%s'
`

func hasMariaDB() bool {
	_, err := os.Stat(sqlkit.MariaDBProgram())
	return err == nil && hasTableType("mysql")
}

func hasTableType(name string) bool {
	types, _ := exec.Command("postconf", "-m").Output() // Without Postfix, there are none.
	return strings.Contains("\n"+string(types), "\n"+name+"\n")
}

// startDatabaseServer starts an empty MariaDB server, and waits until it answers on its socket.
func (b *bench) startDatabaseServer(name, socket string) *servertest.Server {
	dataDir := b.path(name)
	kit.Must(b, os.Mkdir(dataDir, 0o700))
	server := sqlkit.NewMariaDB(b, servertest.Config{Dir: dataDir})
	server.Args = append(server.Args, "--socket", socket, "--user", "root", "--skip-networking", "--skip-grant-tables")
	server.Ping = func() error {
		_, err := querySQL(socket, "SELECT 1")
		return err
	}
	server.Start()
	return server
}

// startMariaDB starts a server with the mailTables. It returns the prefix of their names for Postfix.
func (b *bench) startMariaDB() (tablePrefix string) {
	socket := b.path("mysql.sock")
	b.startDatabaseServer("mysql", socket)
	b.execSQL(socket, "CREATE DATABASE mail")

	for name := range mailTables() {
		b.execSQL(socket, fmt.Sprintf("USE mail; CREATE TABLE %s (name VARCHAR(100) PRIMARY KEY, value VARCHAR(100)) CHARSET utf8mb4; "+
			"LOAD DATA INFILE '%s' INTO TABLE %[1]s FIELDS TERMINATED BY ' '", name, b.path(name)))
		kit.Must(b, os.WriteFile(b.path("sql-"+name), fmt.Appendf(nil, mysqlTableFile, socket, name), 0o644))
	}
	return "proxy:mysql:" + b.path("sql-")
}
