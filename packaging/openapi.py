"""Print docs/reference/admin-api.json, the OpenAPI description of the admin API: openapi.py PROGRAM

The program's route table supplies the type and presence of each parameter, the security requirement and the common
error responses. node/admin/admin_routes.json supplies the rest. It is an OpenAPI document with two abbreviations:

- "parameters" maps each name to its description. To replace the table's schema, it maps the name to an object with
  "description" and "schema".
- A response that is a string is an Error with that description. It replaces the common response of that status.
"""

import json
import pathlib
import subprocess
import sys
from typing import Any

SOURCE = pathlib.Path(__file__).parents[1] / "node/admin/admin_routes.json"
ERROR = {"application/json": {"schema": {"$ref": "#/components/schemas/Error"}}}
INDENTED_LEVELS = 5  # gives one line to each parameter, response and property of a schema

Object = dict[str, Any]


def require_same(what: str, in_table: set[str], in_source: set[str]) -> None:
    if differing := ", ".join(sorted(in_table ^ in_source)):
        sys.exit(f"cannot describe {what}: only one of the route table and {SOURCE.name} has {differing}")


def schema(row: Object) -> Object:
    if row["type"] == "switch":
        return {"type": "boolean"}
    if row["type"] == "word":
        return {"type": "string", "enum": row["words"]}
    if row["type"] == "number" and row["words"]:
        return {"type": "string", "pattern": f"^([0-9]+|{'|'.join(row['words'])})$"}
    if row["type"] == "number":
        return {"type": "integer", "minimum": row["min"], "maximum": row["max"]}
    return {"type": "string"}


def parameter(row: Object, written: str | Object) -> Object:
    derived = {"name": row["name"], "in": "query", "required": row["required"], "schema": schema(row)}
    return derived | ({"description": written} if isinstance(written, str) else written)


def common_errors(route: Object) -> dict[str, str]:
    errors = {}
    if not route["ignores_query"]:
        errors["400"] = "A parameter is missing, unknown or invalid."
    if route["access"] == "private" or any(row["needs"] for row in route["parameters"]):
        errors["401"] = "The credentials are missing or wrong."
        errors["403"] = "The caller's policies do not allow the operation. The message names the missing action."
    if not route["serves_while_starting"]:
        errors["503"] = "This host is still starting, or the metadata is unavailable."
    return errors


def complete(operation: Object, route: Object) -> None:
    rows = {row["name"]: row for row in route["parameters"]}
    require_same(
        f"the parameters of {route['method']} {route['path']}", set(rows), set(operation.get("parameters", {}))
    )
    if rows:
        operation["parameters"] = [parameter(rows[name], written) for name, written in operation["parameters"].items()]
    operation["responses"] = {
        status: {"description": response, "content": ERROR} if isinstance(response, str) else response
        for status, response in sorted((common_errors(route) | operation["responses"]).items())
    }
    if route["access"] == "private":
        operation["security"] = [{"root": []}]


def dump(value: Any, level: int = 0) -> str:
    if level == INDENTED_LEVELS or not value or not isinstance(value, dict | list):
        return json.dumps(value)
    if isinstance(value, dict):
        brackets, items = "{}", [f"{json.dumps(name)}: {dump(item, level + 1)}" for name, item in value.items()]
    else:
        brackets, items = "[]", [dump(item, level + 1) for item in value]
    indent = "\n" + " " * level
    return brackets[0] + ",".join(f"{indent} {item}" for item in items) + indent + brackets[1]


def main() -> None:
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    program = pathlib.Path(sys.argv[1]).resolve()
    routes = json.loads(subprocess.run([program, "__routes"], check=True, capture_output=True).stdout)
    document = json.loads(SOURCE.read_text(encoding="utf-8"))
    paths = document["paths"]
    served = {f"{route['method']} {route['path']}" for route in routes}
    served |= {f"OPTIONS {route['path']}" for route in routes if route["access"] == "probe"}
    require_same("the routes", served, {f"{method.upper()} {path}" for path in paths for method in paths[path]})
    for route in routes:
        complete(paths[route["path"]][route["method"].lower()], route)
    print(dump(document))


if __name__ == "__main__":
    main()
