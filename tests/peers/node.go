// A node as go-dqlite's programs have it: with its own package app, and TLS.
//
//	node DIRECTORY ADDRESS CERT KEY [JOIN]
//
// NODE_VOTERS in the environment sets the number of voters.
package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
	"os/signal"
	"strconv"
	"syscall"

	"github.com/canonical/go-dqlite/app"
)

func main() {
	pair, err := tls.LoadX509KeyPair(os.Args[3], os.Args[4])
	check(err)
	pem, err := os.ReadFile(os.Args[3])
	check(err)
	pool := x509.NewCertPool()
	pool.AppendCertsFromPEM(pem)
	listen, dial := app.SimpleTLSConfig(pair, pool)
	dial.ClientSessionCache = nil // go-dqlite 1.11 breaks resumed sessions; k8s-dqlite does without, too
	options := []app.Option{app.WithAddress(os.Args[2]), app.WithTLS(listen, dial)}
	if len(os.Args) > 5 {
		options = append(options, app.WithCluster(os.Args[5:]))
	}
	if voters, err := strconv.Atoi(os.Getenv("NODE_VOTERS")); err == nil {
		options = append(options, app.WithVoters(voters))
	}
	node, err := app.New(os.Args[1], options...)
	check(err)
	check(node.Ready(context.Background()))
	fmt.Println("ready")
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGTERM)
	<-signals
	node.Close()
}

func check(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}
