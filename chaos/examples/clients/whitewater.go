// The loop of a client program for Whitewater, in Go 1.18 or later. Copy this file next to your client:
//
//	func main() { Serve(connect) }
//
//	func connect(node Node) (*client, error) // connects to this one node; an error here is `fail`
//	func (c *client) Read(key string) (value string, found bool, err error)
//	func (c *client) Write(key, value string) error
//	// Only the methods that `operations` in the store file names:
//	func (c *client) Cas(key, expected, value string) (swapped bool, err error)
//	func (c *client) Create(key, value string) (created bool, err error)
//	func (c *client) Delete(key string) error
//	func (c *client) Status() (Status, error)
//	func (c *client) Close() error // optional
//
// Return Fail(err) if an operation was certainly not executed and never will be. Any other error, and a panic, makes its outcome
// unknown. Give up after node.Timeout, and never send a write twice. A client gets one operation at a time, and is replaced after
// errors. Whatever is printed goes to standard error.
package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strconv"
	"sync"
	"syscall"
	"time"
)

// Node is the node that a client speaks to.
type Node struct {
	Name     string
	Address  string // host:port, for clients
	Host     string
	Port     int
	Ports    map[string]string // the addresses of all its ports, by name
	Nodes    map[string]string // the addresses of all nodes for clients, by name
	Settings map[string]string
	Timeout  time.Duration
}

// Status is what a node says about itself. Fields that are left empty are not reported.
type Status struct {
	Role   string `json:"role,omitempty"` // "leader" or "follower"
	Term   uint64 `json:"term,omitempty"`
	Index  uint64 `json:"index,omitempty"`
	Digest string `json:"digest,omitempty"`
}

// Operations are those that every client has.
type Operations interface {
	Read(key string) (value string, found bool, err error)
	Write(key, value string) error
}

// Fail marks an error after which the operation was not executed, and never will be.
func Fail(err error) error { return loopFailure{err} }

// Serve answers requests until standard input ends.
func Serve[C Operations](connect func(Node) (C, error)) {
	input := json.NewDecoder(os.Stdin)
	var opening struct {
		ID, Protocol uint64
		Nodes, With  map[string]string
		Ports        map[string]map[string]string
		Timeout      time.Duration `json:"timeout_ms"`
	}
	if err := input.Decode(&opening); err != nil || opening.Protocol != 1 {
		loopQuit("this whitewater.go speaks protocol 1, not %d (%v)", opening.Protocol, err)
	}
	pools := map[string]*loopPool{}
	for name, address := range opening.Nodes {
		host, digits, _ := net.SplitHostPort(address)
		port, _ := strconv.Atoi(digits)
		node := Node{name, address, host, port, opening.Ports[name], opening.Nodes, opening.With, opening.Timeout * time.Millisecond}
		pools[name] = &loopPool{connect: func() (Operations, error) { return connect(node) }}
	}
	loopAnswer{ID: opening.ID, Type: "ok", Concurrent: true}.send()
	var open sync.WaitGroup
	for {
		var request loopRequest
		if input.Decode(&request) != nil {
			break
		}
		open.Add(1)
		go func() {
			defer open.Done()
			pools[request.Node].handle(request)
		}()
	}
	open.Wait()
}

// A client whose operations fail is replaced at this age: its connection may be broken.
const loopFailingAgeMax = time.Second

type loopFailure struct{ error }

type loopRequest struct {
	ID                            uint64
	F, Node, Key, Expected, Value string
}

type loopAnswer struct {
	ID         uint64  `json:"id"`
	Type       string  `json:"type"`
	Value      *string `json:"value"`
	Error      string  `json:"error,omitempty"`
	Concurrent bool    `json:"concurrent,omitempty"`
	Status
}

type loopClient struct {
	Operations
	made time.Time
}

// The idle clients of one node.
type loopPool struct {
	connect func() (Operations, error)
	lock    sync.Mutex
	idle    []loopClient
}

func (pool *loopPool) handle(request loopRequest) {
	answer := loopAnswer{ID: request.ID, Type: "ok"}
	client, err := pool.take()
	if err != nil {
		answer.Type, answer.Error = "fail", "cannot connect: "+err.Error()
		// A probe asks whether the node responds, and `fail` would say that it does.
		if request.Key == "whitewater-probe" {
			answer.Type = "unknown"
		}
		answer.send()
		return
	}
	if err := loopGuard(func() error { return loopExecute(client.Operations, request, &answer) }); err != nil {
		answer = loopAnswer{ID: request.ID, Type: "unknown", Error: fmt.Sprint(err)}
		if errors.As(err, &loopFailure{}) {
			answer.Type = "fail"
		}
	}
	var spent []loopClient
	pool.lock.Lock()
	switch {
	case answer.Type == "unknown":
		// A late response must not be taken for that of the next request. The idle connections may be broken too.
		spent, pool.idle = append(pool.idle, client), nil
	case answer.Type == "fail" && time.Since(client.made) > loopFailingAgeMax:
		spent = append(spent, client)
	default:
		pool.idle = append(pool.idle, client)
	}
	pool.lock.Unlock()
	answer.send()
	for _, client := range spent {
		if closer, ok := client.Operations.(io.Closer); ok {
			_ = loopGuard(closer.Close)
		}
	}
}

func (pool *loopPool) take() (client loopClient, err error) {
	pool.lock.Lock()
	if last := len(pool.idle) - 1; last >= 0 {
		client, pool.idle = pool.idle[last], pool.idle[:last]
	}
	pool.lock.Unlock()
	if client.Operations == nil {
		err = loopGuard(func() (err error) {
			client.Operations, err = pool.connect()
			return err
		})
		client.made = time.Now()
	}
	return client, err
}

func loopExecute(client Operations, request loopRequest, answer *loopAnswer) (err error) {
	matched := true
	switch request.F {
	case "read":
		value, found, err := client.Read(request.Key)
		if found {
			answer.Value = &value
		}
		return err
	case "write":
		err = client.Write(request.Key, request.Value)
	case "cas":
		type cas interface {
			Cas(key, expected, value string) (bool, error)
		}
		matched, err = loopNeed[cas](client, "Cas(key, expected, value string) (bool, error)").Cas(request.Key, request.Expected, request.Value)
	case "create":
		type create interface {
			Create(key, value string) (bool, error)
		}
		matched, err = loopNeed[create](client, "Create(key, value string) (bool, error)").Create(request.Key, request.Value)
	case "delete":
		err = loopNeed[interface{ Delete(key string) error }](client, "Delete(key string) error").Delete(request.Key)
	case "status":
		answer.Status, err = loopNeed[interface{ Status() (Status, error) }](client, "Status() (Status, error)").Status()
	default:
		loopQuit("this whitewater.go does not know the operation `%s`", request.F)
	}
	if !matched {
		answer.Type = "mismatch"
	}
	return err
}

func loopNeed[T any](client any, method string) T {
	able, ok := client.(T)
	if !ok {
		loopQuit("the client has no method `%s`, which `operations` names", method)
	}
	return able
}

// Turns a panic into an error.
func loopGuard(work func() error) (err error) {
	defer func() {
		if cause := recover(); cause != nil {
			err = fmt.Errorf("panic: %v", cause)
		}
	}()
	return work()
}

var loopPrinting sync.Mutex

// What was standard output, whose place standard error takes.
var loopOutput = func() *json.Encoder {
	output, err := syscall.Dup(1)
	if err != nil || syscall.Dup3(2, 1, 0) != nil {
		loopQuit("cannot redirect standard output")
	}
	syscall.CloseOnExec(output)
	return json.NewEncoder(os.NewFile(uintptr(output), "answers"))
}()

func (answer loopAnswer) send() {
	loopPrinting.Lock()
	defer loopPrinting.Unlock()
	if err := loopOutput.Encode(answer); err != nil {
		loopQuit("cannot answer: %v", err)
	}
}

// Ends the program after a mistake of the client, which must not pass for an error of the store.
func loopQuit(format string, arguments ...any) {
	fmt.Fprintf(os.Stderr, format+"\n", arguments...)
	os.Exit(1)
}
