package site

import (
	"database/sql"
	"fmt"
	"testing"

	_ "github.com/go-sql-driver/mysql"

	"postraft/cmd/internal/kit/sqlkit"
)

// A database is the host whose MariaDB lists the mailboxes of the relay domain. It also has the bridge that connects the relays.
type database struct {
	*host
	admin    *sql.DB
	password string // of the account with which the relays read
}

const databaseAddress = "192.0.2.254"

func startDatabase(t *testing.T, programs string) *database {
	db := &database{host: bootHost(t, "db", programs), password: "first"}
	db.run("ip link add lan up address 02:00:00:00:00:fe type bridge; ip address add %s/24 dev lan", databaseAddress)
	db.write("/run/bootstrap.sql", sqlkit.MariaDBBootstrapScript(t))
	db.runFile("database")

	var err error
	db.admin, err = sql.Open("mysql", "root@unix("+db.path("/run/db.sock")+")/")
	must(t, err)
	t.Cleanup(func() { db.admin.Close() })
	await(t, "MariaDB answers", db.admin.Ping)

	db.exec("CREATE DATABASE mail")
	db.exec("CREATE TABLE mail.mailbox (username VARCHAR(99) PRIMARY KEY, maildir VARCHAR(99))")
	db.exec("GRANT SELECT ON mail.* TO postfix IDENTIFIED BY '%s'", db.password)
	db.addMailbox("bob")
	return db
}

func (db *database) exec(format string, args ...any) {
	db.t.Helper()
	_, err := db.admin.Exec(fmt.Sprintf(format, args...))
	must(db.t, err)
}

func (db *database) addMailbox(user string) recipient {
	db.t.Helper()
	address := user + "@relay.example"
	db.exec("INSERT INTO mail.mailbox VALUES ('%s', '%s/')", address, user)
	return recipient{address: address, destination: address}
}

// addMailboxAndLock is like addMailbox, but all readers of the mailboxes wait until unlock is called.
func (db *database) addMailboxAndLock(user string) (added recipient, unlock func()) {
	db.t.Helper()
	ctx := db.t.Context()
	conn, err := db.admin.Conn(ctx)
	must(db.t, err)
	address := user + "@relay.example"
	_, err = conn.ExecContext(ctx, "LOCK TABLES mail.mailbox WRITE")
	must(db.t, err)
	_, err = conn.ExecContext(ctx, "INSERT INTO mail.mailbox VALUES (?, ?)", address, user+"/")
	must(db.t, err)
	return recipient{address: address, destination: address}, func() {
		_, err := conn.ExecContext(ctx, "UNLOCK TABLES")
		must(db.t, err)
		must(db.t, conn.Close())
	}
}

// writeMapFile gives a relay Postfix's file for the mailboxes, as a control panel does.
func (db *database) writeMapFile(r *relay) {
	const file = "/etc/postfix/mailboxes.cf"
	r.write(file, "hosts = "+databaseAddress+"\n"+
		"user = postfix\n"+
		"password = "+db.password+"\n"+
		"dbname = mail\n"+
		"query = SELECT maildir FROM mailbox WHERE username = '%s'\n")
	r.run("chgrp postfix %s", file)
}
