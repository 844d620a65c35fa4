"""Searches with dicomweb-client: `qido_search.py URL SEARCHES`.

SEARCHES is a JSON list of keyword arguments of `search_for_studies`. Prints each search's study UIDs as a JSON line.
"""

import json
import sys

from dicomweb_client.api import DICOMwebClient


def main() -> None:
    client = DICOMwebClient(sys.argv[1])
    for arguments in json.loads(sys.argv[2]):
        studies = client.search_for_studies(**arguments)
        print(json.dumps({"uids": [study["0020000D"]["Value"][0] for study in studies]}))


if __name__ == "__main__":
    main()
