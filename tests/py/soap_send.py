"""Calls a node's SOAP endpoint with zeep, knowing only its WSDL, and prints each answer as a line.

Usage: soap_send.py URL TOKEN CALLS

CALLS is a JSON list of [action, message, document]. The document replaces CONTENT in the message. The calls
alternate between the WSDL's ports.
"""

import base64
import itertools
import json
import sys

import requests
import zeep
from lxml import etree


def main(url: str, token: str, calls: str) -> None:
    session = requests.Session()
    session.trust_env = False
    client = zeep.Client(f"{url}?wsdl", transport=zeep.Transport(session=session))
    session.headers["Authorization"] = f"Bearer {token}"
    ports = itertools.cycle(client.bind("Tessera", name) for name in ["Soap11", "Soap12"])
    for action, message, document in json.loads(calls):
        content = base64.encodebytes(document.encode()).decode()
        try:
            answer = next(ports).HIPMessageServer(action, message.replace("CONTENT", content))
        except zeep.exceptions.Fault as fault:
            print(fault.code, fault.message)
        else:
            acknowledgement = etree.fromstring(answer).find("{urn:hl7-org:v3}acknowledgement")
            print(acknowledgement.get("typeCode"), acknowledgement.find(".//{*}text").get("value"))


if __name__ == "__main__":
    main(*sys.argv[1:])
