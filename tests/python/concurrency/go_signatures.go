// This program compares the exported names of the library in the folder os.Args[1] with those of real Go.
// It prints one line for each name that Go lacks or declares differently, and the number of names compared.
package main

import (
	"fmt"
	"go/ast"
	"go/constant"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
)

var files = token.NewFileSet()

// library imports our own packages.
type library map[string]*types.Package

func (l library) Import(path string) (*types.Package, error) {
	if l[path] == nil {
		// Unlike Go's, our packages may import each other. Within such a cycle, the package appears empty.
		l[path] = types.NewPackage(path, filepath.Base(path))
		names, _ := filepath.Glob(filepath.Join(os.Args[1], path, "*.go"))
		var parsed []*ast.File
		for _, name := range names {
			parsed = append(parsed, must(parser.ParseFile(files, name, nil, 0)))
		}
		// The library uses built-in types and unexported names of other packages, which are errors in Go.
		config := types.Config{Importer: l, IgnoreFuncBodies: true, Error: func(error) {}}
		l[path], _ = config.Check(path, files, parsed, nil)
	}
	return l[path], nil
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func text(t types.Type) string {
	signature, ok := t.(*types.Signature)
	if !ok {
		return types.TypeString(t, nil)
	}
	tuple := func(list *types.Tuple) string {
		var parts []string
		for variable := range list.Variables() {
			parts = append(parts, text(variable.Type()))
		}
		return "(" + strings.Join(parts, ", ") + ")"
	}
	generic := ""
	for parameter := range signature.TypeParams().TypeParams() {
		generic += fmt.Sprintf("[%v %v]", parameter, parameter.Constraint())
	}
	return fmt.Sprint("func", generic, tuple(signature.Params()), tuple(signature.Results()), " variadic=", signature.Variadic())
}

// exports describes each exported name of a package, and each exported field and method.
func exports(p *types.Package) map[string]string {
	all := map[string]string{}
	for _, name := range p.Scope().Names() {
		if !token.IsExported(name) {
			continue
		}
		switch object := p.Scope().Lookup(name).(type) {
		case *types.Const:
			value := object.Val().ExactString()
			if object.Val().Kind() == constant.Float {
				nearest, _ := constant.Float64Val(object.Val())
				value = fmt.Sprint(nearest)
			}
			all[name] = "const " + text(object.Type()) + " = " + value
		case *types.TypeName:
			describeType(all, name, object.Type())
		default:
			all[name] = text(object.Type())
		}
	}
	return all
}

func describeType(all map[string]string, name string, t types.Type) {
	for method := range types.NewMethodSet(types.NewPointer(t)).Methods() {
		if method.Obj().Exported() {
			all[name+"."+method.Obj().Name()] = text(method.Type())
		}
	}
	all[name] = "type " + text(t.Underlying())
	switch underlying := t.Underlying().(type) {
	case *types.Struct:
		all[name] = "struct"
		for field := range underlying.Fields() {
			if field.Exported() {
				all[name+"."+field.Name()] = text(field.Type())
			}
		}
	case *types.Interface:
		all[name] = "interface"
		for method := range underlying.Methods() {
			if method.Exported() {
				all[name] += " " + method.Name() + " " + text(method.Type())
			}
		}
	case *types.Basic:
		if underlying.Kind() == types.Invalid { // a built-in type, such as nativeMutex
			all[name] = "struct"
		}
	}
}

func main() {
	ours, real, compared := library{}, importer.ForCompiler(files, "source", nil), 0
	must(0, fs.WalkDir(os.DirFS(os.Args[1]), ".", func(path string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.IsDir() || path == "builtin" || path == "lab" {
			return err
		}
		found := exports(must(ours.Import(path)))
		if len(found) == 0 {
			return nil
		}
		wanted := exports(must(real.Import(path)))
		for name, description := range found {
			if compared++; description != wanted[name] {
				fmt.Printf("%s.%s is %q, but in Go %q\n", path, name, description, wanted[name])
			}
		}
		return nil
	}))
	fmt.Println(compared)
}
