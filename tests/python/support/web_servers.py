"""Serves a folder on loopback with nginx, Apache or ``http.server``, each with the content types that it has by default."""

import contextlib
import os
import re
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path
from urllib.parse import quote, unquote, urlsplit

import pytest

from support.browser_site import SITE
from support.pictures import free_port, served

PREFIX = "/~teacher/term 1/"
"""The path below which nginx serves the site."""

POLICY = "default-src 'self' attachment: data: blob: 'unsafe-inline' 'unsafe-eval'; report-uri /refused"
"""With this policy, the browser sends no request to another host, and reports each attempt."""

COMPRESSION = (
    "gzip on; gzip_comp_level 6; gzip_types text/css application/javascript application/json application/wasm;"
)
"""The directives with which nginx compresses as common hosts do."""

MODULES = r"location ~ \.mjs$ { default_type text/javascript; }"
"""The content type that a stock JupyterLite needs, and that nginx lacks."""

NGINX = """
daemon off; master_process off; pid nginx.pid; events {{}}
user root; # a single process keeps its user, but conda-forge's build would look up a group that Debian lacks
http {{
  include "{types}"; default_type application/octet-stream;
  log_format sizes '$status $body_bytes_sent $request_uri'; access_log access.log sizes;
  client_body_temp_path .; proxy_temp_path .; fastcgi_temp_path .; uwsgi_temp_path .; scgi_temp_path .;
  server {{
    listen 127.0.0.1:{port}; root root;
    if (-f "{home}/withheld$uri") {{ return 404; }}
    location = /ready {{ access_log off; return 200; }}
    location = /refused {{ return 204; }}
    add_header Content-Security-Policy "{policy}";
    {directives}
  }}
}}
"""

APACHE = """
ServerName localhost
Listen 127.0.0.1:{port}
PidFile apache.pid
ErrorLog /dev/stderr
DocumentRoot "{folder}"
TypesConfig /etc/mime.types
"""


def program(name):
    found = shutil.which(name, path=f"{os.environ['PATH']}:/usr/sbin")
    return found or pytest.skip(f"{name} is not installed: run `make test-all PARTS=browser`")


class Host:
    """A running server. Only nginx has a log, and can withhold files."""

    def __init__(self, home, address):
        self.home, self.address = home, address

    def requests(self):
        """Return the status, the bytes and the path of each request so far."""
        rows = [line.split(" ", 2) for line in (self.home / "access.log").read_text().splitlines()]
        return [
            (int(status), int(size), unquote(urlsplit(url).path).removeprefix(PREFIX)) for status, size, url in rows
        ]

    @property
    def sent(self):
        return [(name, size) for status, size, name in self.requests() if status in (200, 304)]

    @property
    def missing(self):
        return [name for status, _, name in self.requests() if status == 404]

    @property
    def refused(self):
        """The browser's reports of requests to other hosts."""
        return [name for _, _, name in self.requests() if name == "/refused"]

    @contextlib.contextmanager
    def withholding(self, name):
        (marker := self.home / f"withheld{PREFIX}{name}").parent.mkdir(parents=True, exist_ok=True)
        marker.touch()
        yield
        marker.unlink()


@contextlib.contextmanager
def hosted(folder=SITE, server="nginx", directives=""):
    """Serve a folder, and yield its :class:`Host`. ``directives`` are added to the configuration of nginx."""
    with tempfile.TemporaryDirectory() as temporary:
        home, port = Path(temporary), free_port()
        origin, settings = f"http://127.0.0.1:{port}", home / "server.conf"
        address = ready = f"{origin}/"
        if server == "nginx":
            build = subprocess.run([program("nginx"), "-V"], capture_output=True, text=True, check=True).stderr
            prefix, own = (re.search(rf"--{name}=(\S+)", build)[1] for name in ("prefix", "conf-path"))
            (link := home / f"root{PREFIX}").parent.mkdir(parents=True)
            link.symlink_to(folder)
            types = Path(prefix, own).with_name("mime.types")
            settings.write_text(NGINX.format(home=home, port=port, types=types, policy=POLICY, directives=directives))
            command = [program("nginx"), "-p", home, "-c", settings, "-e", "stderr"]
            address, ready = origin + quote(PREFIX), f"{origin}/ready"
        elif server == "apache":
            modules = ("mpm_event", "authz_core", "dir", "mime")
            loads = "".join(f"LoadModule {name}_module /usr/lib/apache2/modules/mod_{name}.so\n" for name in modules)
            settings.write_text(loads + APACHE.format(port=port, folder=folder))
            command = [program("apache2"), "-d", home, "-f", settings, "-DFOREGROUND"]
        else:
            command = [sys.executable, "-m", "http.server", "--bind", "127.0.0.1", "--directory", folder, str(port)]
        with served(command, ready, home):
            yield Host(home, address)
