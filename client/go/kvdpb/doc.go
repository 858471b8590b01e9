// Package kvdpb has the messages of the protocol kvd.v1 that the client uses. The .proto files
// document their fields. They are registered under another name, so that a program can also link
// its own generated code.
package kvdpb

//go:generate ./generate.py
