<POOR_IN200901UV xmlns="urn:hl7-org:v3">
  <id root="2.16.156.10011.2.5.1.1" extension="M1"/>
  <creationTime value="20260105090000"/>
  <processingCode code="P"/>
  <controlActProcess>
    <subject>
      <observationRequest>
        <id>
          <item root="2.16.156.10011.1.24" extension="R1"/>
        </id>
        <text value="咳嗽三天"/>
        <statusCode code="active"/>
        <author>
          <assignedEntity>
            <id>
              <item root="2.16.156.10011.1.4" extension="D001"/>
            </id>
            <assignedPerson>
              <name>
                <item>
                  <part value="测试医师"/>
                </item>
              </name>
            </assignedPerson>
          </assignedEntity>
        </author>
        <component2>
          <observationRequest>
            <code code="BW23ZYZZZ">
              <displayName value="胸部CT平扫"/>
            </code>
            <targetSiteCode>
              <item>
                <displayName value="胸部"/>
              </item>
            </targetSiteCode>
            <location>
              <time>
                <any value="00000000000000"/>
              </time>
            </location>
          </observationRequest>
        </component2>
        <component2>
          <observationRequest>
            <code code="DR07">
              <displayName value="膝关节正侧位"/>
            </code>
            <targetSiteCode>
              <item>
                <displayName value="左膝"/>
              </item>
            </targetSiteCode>
            <location>
              <time>
                <any value="00000000000000"/>
              </time>
            </location>
          </observationRequest>
        </component2>
        <componentOf1>
          <encounter>
            <id>
              <item root="2.16.156.10011.2.5.1.8" extension="2"/>
              <item root="2.16.156.10011.2.5.1.9" extension="V1"/>
            </id>
            <subject>
              <patient>
                <id>
                  <item root="2.16.156.10011.1.11" extension="MZ7"/>
                  <item root="2.16.156.10011.2.5.1.4" extension="P1"/>
                </id>
                <patientPerson>
                  <id>
                    <item root="2.16.156.10011.1.3" extension="000000198001010021"/>
                  </id>
                  <idCategory code="01"/>
                  <name>
                    <item>
                      <part value="测试患者"/>
                    </item>
                  </name>
                  <administrativeGenderCode code="2"/>
                  <birthTime value="19800101"/>
                </patientPerson>
              </patient>
            </subject>
          </encounter>
        </componentOf1>
      </observationRequest>
    </subject>
  </controlActProcess>
</POOR_IN200901UV>
